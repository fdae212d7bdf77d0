import { expect, spyOn, test } from "bun:test";
import * as fs from "node:fs";
import { lacks } from "../testing/needs.ts";
import { procStat } from "./process-table.ts";
import { isLinux } from "./system.ts";

const refuseWith = (code: string) => (): never => {
  throw Object.assign(new Error("permission denied"), { code });
};

test.skipIf(lacks(["Linux", isLinux]))(
  "a process that hidepid=1 protects is absent, and any other refusal is an error",
  () => {
    expect(procStat(process.pid)?.[1]).toBe(String(process.ppid));

    using read = spyOn(fs, "readFileSync");
    read.mockImplementationOnce(refuseWith("EPERM"));
    expect(procStat(process.pid)).toBeUndefined();

    read.mockImplementationOnce(refuseWith("EACCES"));
    expect(() => procStat(process.pid)).toThrow("permission denied");
  },
);
