import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, readlinkSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lacks } from "../../testing/needs.ts";
import { untilTrue } from "../../testing/until.ts";
import { withNetfilter } from "./netfilter.ts";
import { createNamespaces, inNamespace, removeNamespace } from "./netns.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-netfilter-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

/** The socket's path in /proc, and its identity. */
const socket = () =>
  withNetfilter((fd) => ({ at: `/proc/self/fd/${fd}`, is: readlinkSync(`/proc/self/fd/${fd}`) }));

test.skipIf(lacks("root"))(
  "a socket is reused, but closed after a failure or when idle",
  async () => {
    const pin = join(dir, "net");
    createNamespaces({ net: pin });
    try {
      const own = socket();
      const other = inNamespace("net", pin, socket);
      expect(other.is).not.toBe(own.is);
      expect(socket()).toEqual(own);
      expect(inNamespace("net", pin, socket)).toEqual(other);

      const fail = () =>
        withNetfilter(() => {
          throw new Error("no answer");
        });
      expect(fail).toThrow("no answer");
      expect(socket().is).not.toBe(own.is);

      // An open socket would keep the namespace and its links alive.
      const isOpen = () => existsSync(other.at) && readlinkSync(other.at) === other.is;
      await untilTrue(() => !isOpen());
    } finally {
      removeNamespace(pin);
    }
  },
);
