import { expect, test } from "bun:test";
import { run } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";

/** Returns the detected address in a new network namespace, whose interface has these. */
async function detected(nodeIP: string, ...addresses: string[]): Promise<string> {
  const commands = [
    "ip link add eth0 type veth peer name far0 && ip link set eth0 up && ip link set far0 up",
    ...addresses.map(
      (address) => `ip address add ${address} dev eth0${address.includes(":") ? " nodad" : ""}`,
    ),
    'exec "$@"',
  ];
  const program = `console.log((await import("${import.meta.dir}/addresses.ts")).defaultIP("${nodeIP}"))`;
  const { stdout, stderr } = await run([
    "unshare",
    "--net",
    "sh",
    "-c",
    commands.join(" && "),
    "sh",
    process.execPath,
    "-e",
    program,
  ]);
  return (stdout || stderr).trim();
}

test.skipIf(lacks("root", "ip"))(
  "the node's IP is IPv4, unless it has none or --node-ip is ::",
  async () => {
    const both = ["192.0.2.5/24", "2001:db8::5/64"];
    expect(await detected("0.0.0.0", ...both)).toBe("192.0.2.5");
    expect(await detected("::", ...both)).toBe("2001:db8::5");
    expect(await detected("", "2001:db8::5/64")).toBe("2001:db8::5");
  },
);
