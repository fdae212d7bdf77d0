import { describe, expect, test } from "bun:test";
import { mustRun } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";

const START = `import { setSysctl } from "./sysctls.ts";
  import { shareMounts } from "./shared-mounts.ts";
  for (const key of ["net/ipv4/ip_forward", "net/ipv4/conf/all/route_localnet"]) setSysctl(key, "1");
  setSysctl("net/ipv6/conf/lo/accept_ra", "2");
  shareMounts();`;

const SETUP = `mount -t tmpfs tmpfs /run
  echo 0 | tee /proc/sys/net/ipv4/ip_forward >/proc/sys/net/ipv4/conf/all/route_localnet
  up() { "$0" -e '${START}'; }
  down() { "$0" -e '(await import("./machine.ts")).restoreHostSettings()' 2>&1; }
  show() { echo forward=$(cat /proc/sys/net/ipv4/ip_forward) localnet=$(cat /proc/sys/net/ipv4/conf/all/route_localnet); }`;

const BRIDGE = "ip link add docker0 type bridge; ip address add 192.0.2.1/24 dev docker0";
const HOTSPOT =
  "nft 'table ip hotspot { chain out { type nat hook postrouting priority 100; masquerade; }; }'";

/** Runs a script on a machine of its own, which does not forward. */
const onMachine = (script: string): Promise<string> =>
  mustRun(
    [
      "unshare",
      "--mount",
      "--net",
      "--pid",
      "--fork",
      "--mount-proc",
      "sh",
      "-ec",
      `${SETUP}\n${script}`,
      process.execPath,
    ],
    {
      cwd: import.meta.dir,
    },
  );

describe.skipIf(lacks("root", "unshare", "ip", "nft"))("restoring the machine's settings", () => {
  test.each([
    ["the bridge docker0", `up; ${BRIDGE}`, "ip link del docker0"],
    [
      "web on the bridge docker0",
      `${BRIDGE}; up; ip link add web master docker0 type veth`,
      "ip link del web",
    ],
    ["source NAT in the table ip hotspot", `up; ${HOTSPOT}`, "nft delete table ip hotspot"],
  ])("keeps ip_forward for as long as %s is there", async (network, start, stop) => {
    const [note, ...states] = (
      await onMachine(`${start}; down; show; ${stop}; down; show; test ! -e /run/kubun`)
    )
      .trim()
      .split("\n");
    expect(note).toMatch(new RegExp(`keeping .*net.ipv4.ip_forward.*: ${network} appeared`));
    expect(states).toEqual(["forward=1 localnet=0", "forward=0 localnet=0"]);
  });

  test("turns ip_forward off beside networks that did without it", async () => {
    expect(
      await onMachine(`${BRIDGE}; ${HOTSPOT}; up; ip link add vpn type veth; down; show`),
    ).toBe("forward=0 localnet=0\n");
  });

  test("leaves a sysctl that another program has turned off", async () => {
    const file = "/proc/sys/net/ipv6/conf/lo/accept_ra";
    expect(await onMachine(`up; echo 0 >${file}; down; cat ${file}`)).toBe("0\n");
  });

  test("keeps mount propagation to another program's container", async () => {
    const script = `up; mkfifo /run/ready
      unshare --mount --propagation slave sh -c 'echo >/run/ready; exec sleep infinity' &
      read line </run/ready; down
      mkdir /run/disk; mount -t tmpfs tmpfs /run/disk; touch /run/disk/file; ls /proc/$!/root/run/disk`;
    expect(await onMachine(script)).toBe("file\n");
  });
});
