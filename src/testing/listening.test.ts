// @integration
import { afterAll, expect, test } from "bun:test";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { canConnect } from "../platform/runtime/can-connect.ts";
import { untilListening } from "./listening.ts";
import { lacks } from "./needs.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-listening-"));
afterAll(() => rmSync(dir, { recursive: true }));

/** Binds, and listens only after a line of input. */
const SLOW_DAEMON = `use Socket; $| = 1;
socket(my $s, AF_UNIX, SOCK_STREAM, 0);
bind($s, sockaddr_un($ARGV[0])) or die $!;
print "bound";
<STDIN>;
listen($s, 8);
<STDIN>;`;

test.skipIf(lacks("perl"))("a socket that is only bound does not count as listening", async () => {
  const socket = join(dir, "slow");
  await using daemon = Bun.spawn(["perl", "-e", SLOW_DAEMON, socket], { stdin: "pipe" });
  await daemon.stdout.getReader().read();
  expect([existsSync(socket), await canConnect({ unix: socket })]).toEqual([true, false]);
  const listening = untilListening("perl", socket, daemon);
  daemon.stdin.write("\n");
  await daemon.stdin.flush();
  await listening;
});

test("a daemon that exits ends the wait", async () => {
  await expect(untilListening("false", join(dir, "none"), Bun.spawn(["false"]))).rejects.toThrow(
    "false exited with 1 before it listened",
  );
});
