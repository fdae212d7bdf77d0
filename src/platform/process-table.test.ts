import { expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { lacks } from "../testing/needs.ts";
import { procStat } from "./process-table.ts";
import { isLinux } from "./system.ts";

function refuse(): never {
  throw Object.assign(new Error("permission denied"), { code: "EACCES" });
}

test.skipIf(lacks(["Linux", isLinux]))(
  "only a second refusal of /proc/PID/stat is an error",
  () => {
    using read = spyOn(fs, "readFileSync");
    read.mockImplementationOnce(refuse);
    expect(procStat(process.pid)?.[1]).toBe(String(process.ppid));
    expect(read).toHaveBeenCalledTimes(2);

    read.mockImplementation(refuse);
    expect(() => procStat(process.pid)).toThrow("permission denied");
  },
);
