// Every command that changes a cluster is run twice at once, and is killed and repeated.
// KUBUN_SEED selects other moments, and KUBUN_PROGRAM another executable.
//
// @long
// @needs time
// @peers openrc
// @reads src/cluster/ src/backup/ src/kind/clusters/ src/cmd/cluster/ src/cmd/image/
// @reads src/cmd/service/ src/cmd/table.ts
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { commandGroups } from "../../../src/cmd/table.ts";
import { containers, hosts, lacks } from "../../../src/testing/needs.ts";
import { seed, seeded } from "../../../src/testing/seed.ts";
import { program } from "../support/cluster.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { playScenario, type Scenario, type Shell } from "../support/interruptions.ts";
import { bootWithOpenRc } from "../support/openrc.ts";
import type { OwnMachine } from "../support/own-machine.ts";
import { apply, webServer } from "../support/working-cluster.ts";

const TIMEOUT = 600_000;
const kubun = process.env.KUBUN_PROGRAM ? [process.env.KUBUN_PROGRAM] : program;

const DEV = "/var/lib/kubun/clusters/dev";
const COPY = "/var/lib/kubun/clusters/copy";
const UP = "kubun up --name dev --detach";
const IS_WHOLE = "kubun status --name dev; kubectl --context kubun-dev get configmap kept";
const WEB_RUNS = "kubectl wait pod -l app=web --for=condition=Ready --timeout=120s";
const fails = (command: string): string => `if ${command}; then exit 1; fi`;
const soon = (command: string): string =>
  `for i in $(seq 300); do ${command} && break; sleep 0.2; done; ${command}`;
const hasImage = (name: string): string => `kubun image list --name dev | grep ${name}`;
const dropImage = (name: string): string => `kubun image rm --force --name dev ${name} || true`;
const ABSENT_COPY = "kubun down --name copy --purge";

/** Enough files for a kill in the middle of their deletion. */
const fill = (dir: string): string => `mkdir -p ${dir}; (cd ${dir}; seq 9000 | xargs touch)`;
const isPartlyDeleted = (dir: string): string => `[ $(ls -f ${dir} | wc -l) -lt 9000 ]`;
const VOLUME = `${COPY}/node/volumes/data`;
const HALF_DELETED = {
  prepare: `kubun up --name copy --detach --control-plane-only --kubeconfig copy.conf
    kubectl --kubeconfig copy.conf create configmap old; ${fill(VOLUME)}`,
  killWhen: isPartlyDeleted(VOLUME),
  command: "down",
  line: "kubun down --name copy --purge",
  check: `test ! -e ${COPY}; ${fails("kubun list | grep copy")}`,
};

/** A stand-in that has the one image. */
const DOCKER = `mkdir -p engine; cat >engine/docker <<END; chmod +x engine/docker
#!/bin/sh
case \\$1 in image) echo '[{"Id": "sha256:${"1".repeat(64)}"}]' ;; save) cat $PWD/app.tar ;; esac
END`;

const onOneMachine: Scenario[] = [
  {
    command: "up",
    title: "creates a cluster",
    prepare: "kubun down --name dev --purge",
    line: `${UP} --nodes 2 --testing --registry`,
    check: `kubun status --name dev; [ $(kubectl get nodes -o name | wc -l) = 2 ]
      kubectl create configmap kept`,
  },
  {
    command: "image build",
    prepare: `mkdir -p box; cp $(command -v busybox) box; head -c 30m /dev/urandom >box/data`,
    line: "kubun image build box -t box:local --name dev",
    killWhen: "ls -d $TMPDIR/kubun-build-* >/dev/null 2>&1",
    check: hasImage("box"),
  },
  {
    command: "image import",
    prepare: `rm -f box/data; kubun image build box -t app:1 --output app.tar; ${dropImage("app:1")}`,
    line: "kubun image import - --name dev <app.tar",
    check: hasImage("app"),
  },
  {
    command: "image load",
    prepare: `${DOCKER}\n${dropImage("app:1")}`,
    line: "PATH=$PWD/engine:$PATH kubun image load --from docker --name dev app:1",
    check: hasImage("app"),
  },
  {
    command: "image pull",
    prepare: `skopeo --insecure-policy copy --dest-tls-verify=false oci-archive:app.tar docker://localhost:5000/pulled:1
      ${dropImage("localhost:5000/pulled:1")}`,
    line: "kubun image pull localhost:5000/pulled:1 --name dev",
    check: hasImage("pulled"),
  },
  {
    command: "image rm",
    prepare: "kubun image import app.tar -t removed:1 --name dev",
    line: "kubun image rm removed:1 --name dev",
    check: fails(hasImage("removed")),
    refusal: /no such image|not found|no image/i,
    mayBeDone: true,
  },
  {
    command: "image prune",
    prepare:
      "for n in 1 2; do date +%N >box/n; kubun image build box -t box:local --name dev; done",
    line: "kubun image prune --name dev",
    check: `${fails(hasImage("'<none>'"))}; ${hasImage("box")}`,
  },
  { command: "image sync", line: "kubun image sync --name dev", check: hasImage("box") },
  {
    command: "down",
    prepare: `${UP}; ${apply(...webServer("web"))}; ${soon(WEB_RUNS)}`,
    line: "kubun down --name dev",
    check: `${fails("pgrep -x conmon -r S")}; kubun list | grep 'dev.*stopped'`,
  },
  {
    command: "up",
    title: "starts it",
    prepare: "kubun down --name dev",
    line: UP,
    check: `${IS_WHOLE}; ${WEB_RUNS}`,
  },
  {
    command: "up",
    title: "writes several kubeconfigs at once",
    prepare: "rm -rf jobs; mkdir jobs",
    line: `for n in 1 2 3 4; do ${UP} --kubeconfig jobs/$$-$n & done; wait`,
    // A killed command may have written its file, and not yet recorded it.
    afterKill: "rm -f jobs/*",
    check: `for file in jobs/*[0-9]; do grep -F "/$file" ${DEV}/cluster.json; done`,
  },
  {
    command: "up",
    title: "changes a setting",
    prepare: `${UP} --apiserver-arg max-requests-inflight=300`,
    line: `${UP} --apiserver-arg max-requests-inflight=301`,
    check: `${IS_WHOLE}; kubun config --name dev | grep 301`,
  },
  {
    command: "up",
    title: "removes a node",
    prepare: `${UP} --nodes 2; kubun down --name dev; ${fill(`${DEV}/node2/files`)}`,
    line: `${UP} --nodes 1`,
    killWhen: isPartlyDeleted(`${DEV}/node2/files`),
    afterKill: `kill -9 $(sed -n 's/^  "pid": \\([0-9]*\\).*/\\1/p' ${DEV}/cluster.json)`,
    check: `${IS_WHOLE}; test ! -e ${DEV}/node2; [ $(kubectl get nodes -o name | wc -l) = 1 ]`,
  },
  {
    command: "backup",
    prepare: `rm -f dev.backup; mkdir -p ${DEV}/node/volumes/big
      head -c 30m /dev/urandom >${DEV}/node/volumes/big/data`,
    line: "kubun backup dev.backup --volumes --name dev",
    killWhen: "ls dev.backup.*.partial >/dev/null 2>&1",
    check: "test -s dev.backup",
  },
  {
    command: "restore",
    prepare: ABSENT_COPY,
    line: "kubun restore dev.backup --name copy",
    killWhen: `test -e ${COPY}/node/volumes/big`,
    check: `cmp ${DEV}/node/volumes/big/data ${COPY}/node/volumes/big/data; kubun list | grep copy`,
    refusal: /already holds a cluster/,
  },
  {
    command: "clone",
    prepare: `rm -rf ${DEV}/node/volumes/big; ${ABSENT_COPY}`,
    line: "kubun clone dev copy --kubeconfig copy.conf",
    killWhen: `test -e ${COPY}/log/kubun.log`,
    check: `kubectl --kubeconfig copy.conf get configmap kept; ${fails("kubun clone dev copy")}
      ${ABSENT_COPY}`,
    refusal: /already holds a cluster/,
  },
  { ...HALF_DELETED, title: "--purge" },
  {
    ...HALF_DELETED,
    title: "--purge leaves nothing that starts",
    afterKill: `kubun status --name copy 2>&1 | grep 'partly deleted'
      ${fails("kubun backup - --name copy >/dev/null")}
      kubun up --name copy --detach --control-plane-only --kubeconfig copy.conf
      ${fails("kubectl --kubeconfig copy.conf get configmap old")}; test ! -e ${VOLUME}`,
  },
  {
    command: "run",
    line: "kubun run -- kubectl get namespaces",
    check: soon(`test -z "$(ls $TMPDIR | grep kubun-run)"`),
  },
  {
    command: "history forget",
    prepare: "kubectl create secret generic a --from-literal=a=b; kubectl delete secret a",
    line: "kubun history forget secret/a --name dev",
    check: fails("kubun history secret/a --name dev | grep -i created"),
    refusal: /nothing was erased/,
    mayBeDone: true,
  },
  {
    command: "fault add",
    prepare: "kubun fault remove --all --name dev",
    line: "kubun fault add error --resource podtemplates --name dev",
    check: fails("kubectl get podtemplates"),
  },
  {
    command: "fault remove",
    prepare: "kubun fault add error --resource podtemplates --name dev",
    line: "kubun fault remove --all --name dev",
    check: "kubectl get podtemplates",
  },
  {
    command: "clock advance",
    prepare:
      "kubun up --name clock --detach --control-plane-only --testing --kubeconfig clock.conf",
    line: "kubun clock advance 5m --name clock",
    check: `[ $(date -d "$(kubun clock now --name clock)" +%s) -gt $(($(date +%s) + 200)) ]
      kubun down --name clock --purge`,
  },
  {
    command: "rotate",
    prepare: `cp ${DEV}/pki/ca.crt earlier.crt`,
    line: "kubun rotate --name dev --grace-period 0",
    check: `${IS_WHOLE}; ${fails(`cmp earlier.crt ${DEV}/pki/ca.crt`)}`,
  },
  {
    command: "store repair",
    prepare: `kubun down --name dev; log=$(ls ${DEV}/etcd/wal/* | grep '[0-9]' | tail -1)
      head -c 8 /dev/zero | dd of=$log bs=1 seek=$(($(grep -abo kept $log | tail -1 | cut -d: -f1))) conv=notrunc`,
    line: "kubun etcd repair --name dev",
    check: `${UP}; kubectl create configmap kept-$(date +%N); kubectl create configmap later-$(date +%N)`,
    refusal: /stop it first/,
  },
];

const HOSTS = "kubun hosts list --name kind";
const HEAL = "kubun hosts heal --name kind";
const HAS_NO_FAULTS = `[ $(${HOSTS} -o json | grep -cF '"faults": []') = 2 ]`;
const WORKER_QDISC = "kubun hosts exec kind-worker --name kind -- tc qdisc show dev eth0";
const WORKER_RUNS = "kubun hosts exec kind-worker --name kind -- true";
const CREATE_KIND = `echo '{kind: Cluster, apiVersion: kind.x-k8s.io/v1alpha4, nodes: [{role: control-plane}, {role: worker}]}' | kubun kind create cluster --config -`;

const withKind: Scenario[] = [
  {
    command: "kind",
    title: "delete cluster",
    prepare: "kubun kind create cluster",
    line: "kubun kind delete cluster",
    check: `test ! -e /var/lib/kubun/clusters/kind; test -z "$(kubun kind get clusters 2>/dev/null | grep -x kind)"`,
  },
  {
    command: "kind",
    title: "create cluster",
    prepare: "kubun kind delete cluster",
    line: CREATE_KIND,
    // As with kind, the name stays taken. `up` finishes what the creation has begun.
    check: "kubun up --name kind --detach; [ $(kubectl get nodes -o name | wc -l) = 2 ]",
    refusal: /node\(s\) already exist/,
    mayBeDone: true,
  },
  {
    command: "hosts partition",
    prepare: HEAL,
    line: "kubun hosts partition kind-worker --name kind",
    check: fails(HAS_NO_FAULTS),
  },
  {
    command: "hosts netem",
    prepare: HEAL,
    line: "kubun hosts netem kind-worker --rate 100mbit --name kind",
    check: `${HOSTS} | grep 100; ${WORKER_QDISC} | grep tbf`,
  },
  {
    command: "hosts heal",
    prepare: `kubun hosts partition kind-worker --name kind
      kubun hosts netem kind-worker --rate 100mbit --name kind`,
    line: HEAL,
    check: `${HAS_NO_FAULTS}; ${fails(`${WORKER_QDISC} | grep tbf`)}`,
  },
  {
    command: "hosts stop",
    prepare: "kubun hosts start kind-worker --name kind",
    line: "kubun hosts stop kind-worker --name kind",
    check: fails(WORKER_RUNS),
  },
  {
    command: "hosts start",
    prepare: "kubun hosts stop kind-worker --name kind",
    line: "kubun hosts start kind-worker --name kind",
    check: WORKER_RUNS,
  },
];

/** The rest of the script runs on the machine with this name. */
const on = (name: string): string => `\n#on ${name}\n`;
const joinLine = (flags = ""): string =>
  `${on("one")}kubun token create --name dev ${flags} >$SHARED/join`;
const JOIN = "$(cat $SHARED/join) --detach";
const LEAVE = `${on("two")}kubun leave --force`;
const HAS_NODE = "kubectl get node two";

const onTwoMachines: (Scenario & { machine: string })[] = [
  {
    command: "token create",
    machine: "one",
    prepare: `${UP} --bind-address 0.0.0.0`,
    line: "kubun token create --name dev",
    check: "kubun token list --name dev | grep -v ID",
  },
  {
    command: "token revoke",
    machine: "one",
    prepare: "kubun token create --name dev | sed 's/.*--token //' >token",
    line: "kubun token revoke $(cat token) --name dev",
    check: fails("kubun token list --name dev | grep $(cut -d. -f1 token)"),
    refusal: /no token has the ID/,
    mayBeDone: true,
  },
  {
    command: "join",
    machine: "two",
    prepare: `${LEAVE}${joinLine()}`,
    line: JOIN,
    check: `kubun status${on("one")}${HAS_NODE}`,
  },
  {
    command: "leave",
    machine: "two",
    prepare: JOIN,
    line: "kubun leave",
    check: `test ! -e /var/lib/kubun/join/cluster.json${on("one")}${fails(HAS_NODE)}`,
  },
  {
    command: "machines remove",
    machine: "one",
    prepare: `${LEAVE}${joinLine()}${on("two")}${JOIN}; kubun down --data-dir /var/lib/kubun/join
      ${on("one")}${soon("kubectl get node two | grep NotReady")}`,
    line: "kubun machines remove two --name dev",
    check: fails(HAS_NODE),
    refusal: /no machine named two/,
    mayBeDone: true,
  },
  {
    command: "machines recover",
    machine: "one",
    prepare: `${LEAVE}${joinLine("--control-plane")}${on("two")}${JOIN}
      kubun down --data-dir /var/lib/kubun/join`,
    line: "kubun machines recover --force --name dev",
    check: `${UP}; ${soon("{ kubun machines remove two --name dev || true; ! kubectl get node two; }")}`,
    refusal: /only etcd member|is in use|has no other/,
    mayBeDone: true,
  },
];

const UNINSTALLED = `test ! -e /var/lib/kubun/cluster; test ! -e /etc/kubun
  test ! -e /etc/init.d/kubun; test ! -e /run/kubun.pid`;

const asService: Scenario[] = [
  {
    command: "install",
    prepare: "kubun uninstall --purge",
    line: "kubun install up --control-plane-only",
    check: soon("kubun status"),
  },
  {
    command: "uninstall",
    prepare: "kubun install up --control-plane-only",
    line: "kubun uninstall --purge",
    check: UNINSTALLED,
  },
  {
    command: "uninstall",
    title: "while OpenRC stops the service",
    // Slows OpenRC's stop, which outlives the killed command, and prints when that is gone.
    prepare: `kubun install up --control-plane-only
      echo 'stop_pre() { sleep 3; echo stopping; }' >>/etc/init.d/kubun`,
    line: "kubun uninstall --purge",
    killWhen: "test -e /run/openrc/stopping/kubun",
    check: UNINSTALLED,
  },
];

/** The commands of the groups about clusters that have no scenario. */
const changeNothing: readonly string[] = [
  ...["list", "kubeconfig", "status", "config", "console", "logs", "doctor", "history", "envtest"],
  ...["image list", "token list", "machines list", "clock now", "fault list", "hosts list"],
  // These run the user's own program, or a cluster that is only in memory.
  ...["kubectl", "hosts exec", "check"],
];

test("every command for clusters has a scenario, or changes none", () => {
  const names = commandGroups
    .filter(({ label }) => ["Clusters", "Machines", "Tests"].includes(label ?? ""))
    .flatMap(({ rows }) => rows.map(({ name }) => name));
  const scenarios = [...onOneMachine, ...withKind, ...onTwoMachines, ...asService];
  const covered = new Set([...scenarios.map(({ command }) => command), ...changeNothing]);
  expect([...covered].sort()).toEqual([...names, "store repair"].sort());
});

/** Runs a script on `first`, and the parts after `on(NAME)` on those machines. */
function shellOf(machines: ReadonlyMap<string, TestHost>, first: string): Shell {
  const shared = machines.get("one")!.home;
  return async (script) => {
    let result = { code: 0, stdout: "", stderr: "" };
    for (const part of `${first}\n${script}`.split("\n#on ")) {
      const [name, ...lines] = part.split("\n");
      const host = machines.get(name!)!;
      const env = { SHARED: shared, TMPDIR: `${host.dir}/log` };
      result = await host.run(["sh", "-ec", lines.join("\n")], { env, timeout: TIMEOUT / 2 });
      if (result.code !== 0) break;
    }
    return result;
  };
}

const random = seeded(seed);

function testScenarios<S extends Scenario>(scenarios: S[], shellFor: (scenario: S) => Shell): void {
  for (const scenario of scenarios) {
    const moment = random();
    const title = [scenario.command, scenario.title ?? []].flat().join(" ");
    test(title, () => playScenario(shellFor(scenario), scenario, moment), TIMEOUT);
  }
}

function describeOnHosts(
  title: string,
  names: readonly string[],
  scenarios: (Scenario & { machine?: string })[],
): void {
  describe.skipIf(lacks(...containers, ...hosts, "kubectl", "slirp4netns", "skopeo"))(
    `${title} (seed ${seed})`,
    () => {
      let network: TestNetwork;
      const machines = new Map<string, TestHost>();
      beforeAll(async () => {
        network = await TestNetwork.create();
        for (const name of names) machines.set(name, await network.host(name));
        for (const host of machines.values()) host.install(kubun);
      });
      afterAll(() => network?.[Symbol.asyncDispose]());
      testScenarios(scenarios, ({ machine = "one" }) => shellOf(machines, machine));
    },
  );
}

describeOnHosts("on one machine", ["one"], onOneMachine);
describeOnHosts("with kind", ["one"], withKind);
describeOnHosts("on two machines", ["one", "two"], onTwoMachines);

describe.skipIf(lacks("root"))(`as a service (seed ${seed})`, () => {
  let machine: OwnMachine;
  beforeAll(async () => {
    machine = await bootWithOpenRc();
    const launcher = `#!/bin/sh\nexec ${kubun.join(" ")} "$@"\n`;
    await machine.ok(["sh", "-ec", "mkdir /run/home; install /dev/stdin /run/bin/kubun"], {
      stdin: launcher,
    });
  });
  afterAll(() => machine?.[Symbol.asyncDispose]());
  const env = { HOME: "/run/home", TMPDIR: "/run/home", PATH: `/run/bin:${process.env.PATH}` };
  const prelude = "unset KUBUN_HOME; cd; ";
  testScenarios(asService, () => (script) => machine.run(["sh", "-ec", prelude + script], { env }));
});
