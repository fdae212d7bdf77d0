import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { lacks } from "../../testing/needs.ts";
import { untilTrue } from "../../testing/until.ts";
import { run } from "../process.ts";
import { inNamespace } from "./netns.ts";
import { PacketLog } from "./packet-log.ts";

const SEND = `use Socket; socket(my $s, AF_INET, SOCK_DGRAM, 0); send($s, "?", 0, sockaddr_in($ARGV[0], INADDR_LOOPBACK)) for 1..$ARGV[1];`;

test.skipIf(lacks("root", "ip", "nft", "perl"))(
  "every logged packet is either read or counted as dropped",
  async () => {
    const name = `kbpl-${randomBytes(3).toString("hex")}`;
    const inside = async (...command: string[]) =>
      expect(await run(["ip", "netns", "exec", name, ...command])).toMatchObject({ code: 0 });
    await run(["ip", "netns", "add", name]);
    await using _ = {
      [Symbol.asyncDispose]: async () => void (await run(["ip", "netns", "delete", name])),
    };
    using other = inNamespace("net", `/run/netns/${name}`, () => new PacketLog());
    using log = inNamespace("net", `/run/netns/${name}`, () => new PacketLog());
    expect(log.group).not.toBe(other.group);
    await inside("ip", "link", "set", "lo", "up");
    await inside(
      "nft",
      `table ip t { chain c { type filter hook output priority 0; meta l4proto udp log prefix "p" group ${log.group}; }; }`,
    );

    const read: string[] = [];
    const drain = () =>
      log.read(Number.POSITIVE_INFINITY, (prefix, packet) =>
        read.push(`${prefix} ${packet.readUInt16BE(22)}`),
      );
    await inside("perl", "-e", SEND, "9", "30000");
    drain();
    await inside("perl", "-e", SEND, "10", "1");
    await untilTrue(() => {
      drain();
      return read.at(-1) === "p 10";
    });
    expect(log.dropped).toBeGreaterThan(0);
    expect(read.length + log.dropped).toBe(30_001);
  },
);
