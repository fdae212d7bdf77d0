// Each fault of support/machine-faults.ts ends in a working cluster or a named cause, and each sound
// state in exit code 0. KUBUN_PROGRAM tests another executable.
//
// @long
// @reads src/cluster/health src/cluster/node/pod-probe src/network/conflicts
// @reads src/kubelet/model/start-failures.ts src/kind/health/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { eventually } from "../../../src/testing/until.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import {
  type Change,
  type Fault,
  kindFaults,
  kindSoundStates,
  nft,
  type SoundState,
  soundFlags,
  upFaults,
  upSoundStates,
  vpn,
  webhook,
} from "../support/machine-faults.ts";
import { apply, denyIngress, webServer } from "../support/working-cluster.ts";

const UP = "kubun up --name test --detach --port 6443 --kubeconfig $KUBECONFIG";
const KIND = `echo '{kind: Cluster, apiVersion: kind.x-k8s.io/v1alpha4, nodes: [{role: control-plane}, {role: worker}]}' >kind.yaml
  kubun kind create cluster --name test --config kind.yaml`;
const START_CLIENT = `mkdir -p box; cp $(command -v busybox) box; kubun image build box -t box:local --name test
  ${apply(...webServer("client"))}; kubectl rollout status deploy/client --timeout=100s`;
const VARIABLES = `export KUBECONFIG=$HOME/config; DATA=/var/lib/kubun/clusters/test
  ID=$(sed -n 's/^ *"id": "\\(.*\\)".*/\\1/p' $DATA/cluster.json 2>/dev/null || true)`;

describe.skipIf(lacks(...containers, "slirp4netns", "kubectl", "iptables-legacy", "containerd"))(
  "status",
  () => {
    let network: TestNetwork;
    let host: TestHost;
    let servers = 0;

    const sh = (script: string): Promise<string> => host.sh(`${VARIABLES}\n${script}`);
    const status = (): Promise<string> => sh("kubun status --name test 2>&1 || true");
    const purge = (): Promise<string> => sh("kubun down --name test --purge --grace-period 0");

    /** Rejects unless the exit code is 0. Leaves out the warnings of the shared disk, the userspace mode and the missing resolver. */
    async function warnings(): Promise<string[]> {
      const lines = (await sh("kubun status --name test")).match(/^warning .*/gm) ?? [];
      return lines.filter(
        (line) => !/DiskNearlyFull|NetworkPoliciesNotEnforced|UpstreamDnsFailing/.test(line),
      );
    }
    const isSound = (): Promise<void> =>
      eventually(async () => expect(await warnings()).toEqual([]));

    /** A new Deployment answers a pod by the name of its Service. */
    async function works(): Promise<void> {
      const name = `server-${servers++}`;
      await sh(apply(...webServer(name)));
      const get = `timeout 10 kubectl exec deploy/client -- /busybox timeout 1 /busybox wget -qO- ${name}.default.svc.cluster.local./hostname`;
      await eventually(() => sh(get), { details: status });
      await sh(`kubectl delete deploy,service ${name}`);
    }

    async function during(
      { apply, undo = "" }: Omit<Change, "what">,
      check: () => Promise<unknown>,
    ): Promise<void> {
      try {
        await sh(apply);
        await check();
      } finally {
        await sh(undo);
      }
    }

    function testTables(states: readonly SoundState[], faults: readonly Fault[]): void {
      for (const state of states)
        test(`exits with 0 for ${state.what}`, () =>
          during(state, async () =>
            expect<unknown>(await warnings()).toEqual(
              state.warns ? [expect.stringContaining(state.warns)] : [],
            ),
          ));
      for (const { what, cause, ...scripts } of faults)
        test(`${cause ? "names the cause" : "is right that pods work"} when ${what}`, async () => {
          await during(scripts, () =>
            cause
              ? eventually(async () => expect(await status()).toMatch(cause))
              : works().then(isSound),
          );
          if (cause) await isSound();
        });
    }

    beforeAll(async () => {
      network = await TestNetwork.create();
      host = await network.host("laptop");
      if (process.env.KUBUN_PROGRAM) host.install([process.env.KUBUN_PROGRAM]);
      await sh(
        "echo nameserver 127.0.0.53 >resolv.conf; mount --bind resolv.conf /etc/resolv.conf",
      );
    });
    afterAll(() => network?.[Symbol.asyncDispose]());

    for (const flags of soundFlags)
      test(`exits with 0 for up ${flags}`, async () => {
        try {
          await sh(`${UP} ${flags}`);
          expect(await warnings()).toEqual([]);
          await sh(START_CLIENT);
          expect(await warnings()).toEqual([]);
        } finally {
          await purge();
        }
      });

    test("doctor and up name a VPN's rule, and the remedy leaves other traffic in the VPN", () =>
      during(vpn(["default dev vpn0 table 52"]), async () => {
        const [, remedy] = /RoutingConflict.*\n.*'sudo (.*)'/.exec(await sh("kubun doctor"))!;
        expect(await sh(`${UP} 2>&1`)).toContain(remedy!);
        await sh(`${remedy}; ${START_CLIENT}`);
        await works();
        expect(await warnings()).toEqual([]);
        for (const address of ["192.0.2.1", "10.244.99.1"])
          expect(await sh(`ip route get ${address}`)).toContain("vpn0");
        await sh(remedy!.replace("add", "del"));
      }).finally(purge));

    test("on dual-stack Flannel, names a rule against IPv6, and one against VXLAN", async () => {
      try {
        await sh(
          `${UP} --nodes 2 --network flannel --flannel-backend vxlan --pod-cidr 10.244.0.0/16,fd00:10:244::/56 --service-cidr 10.96.0.0/16,fd00:10:96::/112`,
        );
        expect(await warnings()).toEqual([]);
        await during(nft("forward", "meta nfproto ipv6 drop"), async () =>
          expect(await status()).toMatch(/: ready.*over IPv6.*nfproto ipv6 drop/s),
        );
        await during(nft("input", "udp dport 8472 drop"), async () =>
          expect(await status()).toMatch(/error PodTrafficBlocked.*udp dport 8472 drop/s),
        );
      } finally {
        await purge();
      }
    });

    test("on Calico, names a missing tier, and a firewall rule where all pods have policies", async () => {
      const draft = {
        apiVersion: "crd.projectcalico.org/v1",
        kind: "NetworkPolicy",
        metadata: { name: "security.draft", namespace: "default" },
        spec: { tier: "security", ingress: [{ action: "Deny" }] },
      };
      try {
        await sh(`${UP} --network calico; ${START_CLIENT}; ${apply(denyIngress("default"))}`);
        await isSound();
        await during(nft("forward", "ip daddr 10.0.0.0/8 drop"), async () => {
          expect(await status()).toMatch(/FirewallConflict.*10.0.0.0\/8 drop/);
          expect(await sh("kubun doctor --name test")).toMatch(/firewall +has a conflicting rule/);
        });
        await sh(apply(draft));
        await eventually(async () =>
          expect(await status()).toMatch(
            /TierMissing.*default\/security.draft in the tier security/,
          ),
        );
      } finally {
        await purge();
      }
    });

    test("after the first real node is added, new pods stay off the earlier simulated node", async () => {
      try {
        await sh(`${UP} --control-plane-only --simulated-nodes 1; ${UP} --nodes 1`);
        const fields = "{.spec.taints[*].key} {.status.addresses[*].type}";
        expect(await sh(`kubectl get node simulated-0 -o jsonpath='${fields}'`)).toBe(
          "kwok.x-k8s.io/node Hostname",
        );
        await sh(START_CLIENT);
        await works();
      } finally {
        await purge();
      }
    });

    test("calls to a simulated pod fail without a packet that leaves the machine", async () => {
      await network.sh(
        "nft 'table ip seen { chain mine { type filter hook prerouting priority raw; ip daddr 240.0.0.0/4 counter; }; }'",
      );
      try {
        await sh(`${UP} --simulated-nodes 1; ${START_CLIENT}
        kubectl run hook --image any --port 443 --overrides '{"spec":{"nodeName":"simulated-0"}}'; kubectl expose pod hook
        kubectl wait pod hook --for condition=Ready
        ${apply(webhook({ service: { namespace: "default", name: "hook" } }, "secrets"))}`);
        for (const call of [
          "create secret generic a --dry-run=server",
          "get --raw /api/v1/namespaces/default/pods/hook/proxy/",
        ])
          await eventually(async () =>
            expect(await sh(`! kubectl ${call} 2>&1`)).toContain("is simulated"),
          );
        await sh("! kubectl exec deploy/client -- /busybox wget -qO- hook:443");
        expect(await network.sh("nft list table ip seen")).toContain("packets 0");
        expect(await warnings()).toEqual([expect.stringMatching(/AdmissionFailing.*is simulated/)]);
      } finally {
        await purge();
      }
    });

    describe("on kind", () => {
      const onNode = (script: string): Promise<string> =>
        sh(`kubun hosts exec --name test test-control-plane -- sh -ec '${script}' 2>&1`);
      beforeAll(() => sh(`${KIND}; ${START_CLIENT}`));
      afterAll(purge);

      test("hosts exec has the node's environment, and systemctl warns of a drop-in", async () => {
        expect(await onNode("echo $HOME; kubectl get nodes")).toMatch(/^\/root\n.*test-worker/s);
        const env = await sh("FOO=1 kubun hosts exec --name test test-worker -- env");
        expect(env).toMatch(/^FOO=1$/m);
        expect(env).not.toMatch(/^KUBECONFIG=/m);
        const dir = "/etc/systemd/system/kubelet.service.d";
        expect(
          await onNode(
            `mkdir -p ${dir}; echo "[Service]" >${dir}/mine.conf; systemctl daemon-reload`,
          ),
        ).toContain("mine.conf is ignored");
      });

      test("exits with 0 during a rollout of kube-proxy", async () => {
        await isSound();
        await sh(`kubectl -n kube-system rollout restart daemonset/kube-proxy
          for _ in 1 2 3; do kubun status --name test; done
          kubectl -n kube-system rollout status daemonset/kube-proxy --timeout=100s`);
      });
      testTables(kindSoundStates, kindFaults);

      test("exits with 0 for a node that was stopped and deleted, if another takes pods", async () => {
        await sh("kubun hosts stop --name test test-worker; kubectl delete node test-worker");
        expect(await status()).toContain("error AllNodesTainted");
        await sh("kubectl taint node test-control-plane node-role.kubernetes.io/control-plane-");
        await isSound();
      });
    });

    describe("on up", () => {
      beforeAll(() => sh(`${UP} --nodes 2; ${START_CLIENT}`));

      test("concurrent calls agree, and leave no object, link, table or address", async () => {
        const state =
          "kubectl get pods,events -A -o name; ip -o link | wc -l; nft list tables; grep -r . $DATA/node/cni/ipam | sort";
        await isSound();
        const before = await sh(state);
        expect(await Promise.all([warnings(), warnings(), warnings()])).toEqual([[], [], []]);
        await eventually(async () => expect(await sh(state)).toBe(before));
      });
      testTables(upSoundStates, upFaults);
    });
  },
);
