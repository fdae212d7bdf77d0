import { describe, expect, test } from "bun:test";
import { parseFlags } from "../../cmd/model/flags.ts";
import { checkNetwork, type NetworkChoice, networkFlags, networkSettings } from "./network-choice.ts";

/** What `up FLAGS` means on a folder that has a cluster of this network; "released" is one whose file names none. */
function settings(flags: string, stored?: NetworkChoice | "released"): NetworkChoice {
  const { values, given } = parseFlags({ name: "up", flags: networkFlags }, flags.split(" ").filter(Boolean));
  const cluster = stored === "released" ? {} : stored && { network: stored };
  return networkSettings(values as unknown as Parameters<typeof networkSettings>[0], given, cluster, "/data");
}

const bridge: NetworkChoice = { name: "bridge" };
const calico: NetworkChoice = { name: "calico" };
const flannel = (backend: "vxlan" | "udp" | "host-gw"): NetworkChoice => ({ name: "flannel", backend });

test.each<[string, NetworkChoice | "released" | undefined, NetworkChoice]>([
  ["", undefined, bridge],
  ["--network flannel", undefined, flannel("vxlan")],
  ["--network calico", undefined, calico],
  ["", calico, calico],
  ["--network flannel --flannel-backend udp", undefined, flannel("udp")],
  ["", "released", bridge],
  ["--network bridge", "released", bridge],
  ["", flannel("udp"), flannel("udp")],
  ["--network flannel", flannel("host-gw"), flannel("host-gw")],
  ["--flannel-backend host-gw", flannel("host-gw"), flannel("host-gw")],
])("up %s, on %p", (flags, stored, expected) => {
  expect(settings(flags, stored)).toEqual(expected);
});

const CHANGE =
  "which can't change: leave the flag out, choose another --name or --data-dir, or delete the cluster first with 'kubun down --purge'";
test.each<[string, NetworkChoice | "released" | undefined, string]>([
  ["--flannel-backend udp", undefined, "--flannel-backend has no effect without --network flannel"],
  ["--network bridge --flannel-backend udp", flannel("udp"), "--flannel-backend has no effect without --network flannel"],
  ["--flannel-backend udp", "released", "--flannel-backend: /data holds a cluster made with --network bridge, which has no flannel"],
  [
    "--network flannel",
    "released",
    `--network flannel --flannel-backend vxlan: /data holds a cluster made with --network bridge, ${CHANGE}`,
  ],
  [
    "--network bridge",
    flannel("udp"),
    `--network bridge: /data holds a cluster made with --network flannel --flannel-backend udp, ${CHANGE}`,
  ],
  [
    "--flannel-backend vxlan",
    flannel("udp"),
    `--network flannel --flannel-backend vxlan: /data holds a cluster made with --network flannel --flannel-backend udp, ${CHANGE}`,
  ],
])("up %s, on %p, is refused", (flags, stored, words) => {
  expect(() => settings(flags, stored)).toThrow(words);
});

describe("a machine", () => {
  test("has all that the bridge needs", async () => {
    await checkNetwork({ network: bridge }, "/run/containerd/containerd.sock");
  });

  test("whose runtime connects pods its own way has no flannel", async () => {
    await expect(checkNetwork({ network: flannel("vxlan") }, "/run/crio.sock")).rejects.toThrow(
      "--network flannel --flannel-backend vxlan: /run/crio.sock connects pods as its own CNI configuration says",
    );
  });
});
