// Gives every flag of each control plane component to its command and to its manifest.
//
// @long
// @reads src/cluster/spec/ src/components/ src/kind/control-plane/
// @reads src/kind/kubeadm/file-only-flags.ts src/cmd/components/apiserver-lifecycle.ts
// @reads src/cmd/components/apiserver.ts

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as core from "../../api/gen/core/v1.ts";
import type { Option } from "../../api/options/option.ts";
import { issueApiServerCertificates } from "../../cluster/credentials/api-server.ts";
import { Pki } from "../../cluster/credentials/pki.ts";
import { Renewal } from "../../cluster/credentials/renewal.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { DataDir } from "../../cluster/model/data-dir.ts";
import { resolveSpec } from "../../cluster/spec/resolve.ts";
import { apiServerCommand } from "../../cmd/components/apiserver.ts";
import controllerManager from "../../cmd/components/controller-manager.ts";
import scheduler from "../../cmd/components/scheduler.ts";
import { type AnyCommand, parseFlags } from "../../cmd/model/flags.ts";
import { apiServerDefinition } from "../../components/apiserver/definition.ts";
import {
  controllerManagerDefinition,
  controllerManagerFromFlags,
} from "../../components/controller-manager/command-line.ts";
import { type ComponentDefinition, resolveFlags } from "../../components/model/definition.ts";
import { processFlags } from "../../components/model/process-flags.ts";
import {
  schedulerDefinition,
  schedulerFromFlags,
} from "../../components/scheduler/command-line.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import { MemoryStore } from "../../store/memory.ts";
import { freePort } from "../../testing/ports.ts";
import { flagOf } from "../kubeadm/command-line.ts";
import { prepareControlPlaneNode } from "../kubeadm/control-plane-files.ts";
import { kubeadmArguments } from "../kubeadm/flags.ts";
import { controlPlaneHost, pkiFile } from "../kubeadm/node.ts";
import { ManifestArguments } from "./manifest-arguments.ts";
import {
  type ManifestContext,
  startApiServer,
  startControllerManager,
  startScheduler,
} from "./manifest-components.ts";
import { type OpenedName, readManifestFlags } from "./manifest-flags.ts";

const undo = new AsyncDisposableStack();
afterAll(() => undo.disposeAsync());
const root = undo.adopt(mkdtempSync(join(tmpdir(), "kubun-hosts-")), (path) =>
  rmSync(path, { recursive: true }),
);
const dir = new DataDir(root);
const spec = resolveSpec(undefined, {}, { path: root, state: "stopped", nodeName: "n1" });
const cluster = { ...spec, id: "test", runDir: root, format: 1 } as ClusterFile;
const host = { ...controlPlaneHost(cluster, freePort()), address: "127.0.0.1" };
const renewal = undo.adopt(new Renewal(), (each) => each.stop());
const ca = Pki.open(dir.file("pki"));
const pki = issueApiServerCertificates(renewal, ca, dir, cluster, [host.address]);
await prepareControlPlaneNode({ dir, renewal }, ca, host, root);
const store = undo.adopt(new MemoryStore(), (each) => each.stop());
const listen = [{ host: host.address, port: host.port }];
const context: ManifestContext = {
  host,
  pki,
  options: { group: new ComponentGroup(), listen, dir: { path: root }, electionIdentity: "n1" },
};
const apiServer = apiServerCommand({
  get store() {
    return store.client();
  },
  waitForShutdown: () => new Promise(() => {}),
  async run(component) {
    await component.start().finally(() => component.stop());
    return 0;
  },
});

/** The volume /etc/kubernetes of the manifests is this directory of the commands. */
const onMachine = (text: string): string =>
  text.replaceAll("/etc/kubernetes", `${root}/etc/kubernetes`);

function manifestOf(component: OpenedName, words: readonly string[]): ManifestArguments {
  const mountPath = "/etc/kubernetes";
  const container = {
    name: component,
    command: [component, ...words],
    volumeMounts: [{ name: "all", mountPath }],
  };
  const volumes = [{ name: "all", hostPath: { path: onMachine(mountPath) } }];
  const pod: core.Pod = {
    apiVersion: "v1",
    kind: "Pod",
    metadata: {},
    spec: { containers: [container], volumes },
  };
  return new ManifestArguments({ component, pod, container }, host);
}

const closedUrl = `https://127.0.0.1:${freePort()}`;
const valuesByName: readonly (readonly [RegExp, string])[] = [
  [/^etcd-servers$/, "https://127.0.0.1:2379"],
  [/^etcd-servers-overrides$/, `/events#${closedUrl}`],
  [/^secure-port$/, `${freePort()}`],
  [/^authorization-mode$/, "RBAC,Node"],
  [/^(kubernetes|emulated)-version$/, "1.36"],
  [/^feature-gates$/, "ComponentFlagz=true"],
  [/^controllers$/, "*,-ttl"],
  [/admission-plugins$/, "AlwaysPullImages"],
  [/^runtime-config$/, "batch/v1=false"],
  [/^storage-media-type$/, "application/json"],
  [/^leader-elect-retry-period$/, "1s"],
  [/^cors-allowed-origins$/, "//localhost$"],
  [/^v$/, "1"],
  [/-address$|-ip$/, "127.0.0.2"],
  [/^master$|-ur[li]$|-issuer$/, closedUrl],
  [/kubeconfig$|webhook-config-file$/, "/etc/kubernetes/super-admin.conf"],
  [/key-?file$|client-key$/, pkiFile("ca.key")],
  [/(ca|cert)-?file$|certificate(-authority)?$/, pkiFile("ca.crt")],
];

/** A value that parses, and that is not the default if there is such a one. */
function sampleOf(flag: string, option: Option<unknown>): string {
  const named = valuesByName.find(([pattern]) => pattern.test(flag))?.[1];
  if (named && !option.boolean) return named;
  if (/^(FILES?|DIR|PATH|SOCKET)$/.test(option.placeholder ?? "")) return `/etc/kubernetes/${flag}`;
  const choices = option.placeholder?.split("|") ?? [];
  const fallback = option.show?.(option.fallback) ?? String(option.fallback ?? "");
  const candidates = [
    "25",
    "2",
    "12s",
    "2h",
    "0.01",
    "true",
    "false",
    "10.7.0.0/16",
    "100-200",
    "VersionTLS13",
    ...choices,
    fallback,
    "",
  ];
  const parses = (text: string): boolean => {
    try {
      option.parse(text);
      return true;
    } catch {
      return false;
    }
  };
  const valid = (option.boolean ? ["true", "false"] : candidates).filter(parses);
  return valid.find((text) => !Bun.deepEquals(option.parse(text), option.fallback)) ?? valid[0]!;
}

interface Case {
  name: OpenedName;
  command: AnyCommand;
  definition: ComponentDefinition;
  refused: string[];
  asCommand(words: string[], resources: AsyncDisposableStack): Promise<unknown>;
  asManifest(args: ManifestArguments, group: ComponentGroup): Promise<unknown>;
}

const VERSIONS = ["emulated-version", "kubernetes-version"];
const cases: Case[] = [
  {
    name: "kube-apiserver",
    command: apiServer,
    definition: apiServerDefinition,
    refused: [
      ...VERSIONS,
      "advertise-address",
      "bind-address",
      "disable-http2-serving",
      "etcd-prefix",
      "etcd-servers-overrides",
      "secure-port",
      "service-cluster-ip-range",
    ],
    async asCommand(words) {
      const { values, given } = parseFlags(apiServer, ["--bind-address=127.0.0.1", ...words]);
      return apiServer.run(values, [], given);
    },
    asManifest: (args, group) => startApiServer(args, context, store.client(), group),
  },
  {
    name: "kube-controller-manager",
    command: controllerManager,
    definition: controllerManagerDefinition,
    refused: [...VERSIONS, "cluster-cidr", "service-cluster-ip-range"],
    asCommand: async (words, resources) =>
      controllerManagerFromFlags(
        await resolveFlags(controllerManagerDefinition, parseFlags(controllerManager, words)),
        { resources },
      ),
    asManifest: (args, group) => startControllerManager(args, context, group),
  },
  {
    name: "kube-scheduler",
    command: scheduler,
    definition: schedulerDefinition,
    refused: VERSIONS,
    asCommand: async (words, resources) =>
      schedulerFromFlags(await resolveFlags(schedulerDefinition, parseFlags(scheduler, words)), {
        resources,
      }),
    asManifest: (args, group) => startScheduler(args, context, group),
  },
];

const OPENED = "opened";

async function outcomeOf(
  open: (resources: AsyncDisposableStack) => Promise<unknown>,
): Promise<string> {
  await using resources = new AsyncDisposableStack();
  return await open(resources).then(
    () => OPENED,
    (error: Error) => error.message,
  );
}

/** kubeadm's command line with the flag, and with the other half of a certificate and its key. */
function wordsWith(name: OpenedName, flag: string, { flags }: AnyCommand, port: number): string[] {
  const stemOf = (each: string): string =>
    each.replace(/(cert|(private-)?key)-?file$|(certificate|key)$/, "PAIR");
  const changed = Object.keys(flags).filter((each) => stemOf(each) === stemOf(flag));
  // The files of one signer exclude those of all signers.
  const isReplaced = (each: string): boolean =>
    changed.includes(each) || [each, flag].every((one) => /^cluster-signing-.*file/.test(one));
  return [
    ...kubeadmArguments(name, host).filter((each) => !isReplaced(flagOf(each))),
    ...(name === "kube-apiserver" ? [] : ["bind-address=127.0.0.1", `secure-port=${port}`]),
    ...changed.map((each) => `${each}=${sampleOf(each, flags[each]!)}`),
  ].map((argument) => `--${argument}`);
}

for (const { name, command, definition, refused, asCommand, asManifest } of cases)
  test(`each flag of ${name} has the same value, or the same error, in a manifest as in the command`, async () => {
    const port = freePort();
    const flags = Object.keys(command.flags).filter(
      (flag) => !/^(version|write-config-to)$/.test(flag) && !(flag in processFlags),
    );
    const refusals: string[] = [];
    const opened: string[] = [];
    for (const flag of flags) {
      const words = wordsWith(name, flag, command, port);
      const inManifest = await outcomeOf((resources) =>
        asManifest(
          manifestOf(name, words),
          resources.adopt(new ComponentGroup(), (group) => group.stop()),
        ),
      );
      if (/is not supported( in a kind cluster|: the cluster's)/.test(inManifest)) {
        refusals.push(flag);
        continue;
      }
      const commandLine = words.map(onMachine);
      expect([flag, inManifest]).toEqual([
        flag,
        await outcomeOf((resources) => asCommand(commandLine, resources)),
      ]);
      if (inManifest !== OPENED) continue;
      opened.push(flag);
      const ofManifest = await readManifestFlags({
        name,
        args: manifestOf(name, words),
        host,
        dir: { path: root },
      });
      const ofCommand = await resolveFlags(definition, parseFlags(command, commandLine));
      expect(ofManifest.texts).toEqual(ofCommand.texts);
    }
    expect(refusals.sort()).toEqual(refused.toSorted());
    // The others need a file or another flag, or are not supported by either host.
    expect(opened.length).toBeGreaterThan(0.7 * flags.length);
  }, 400_000);

test("the API server's command lists all missing flags at once", async () => {
  const { values, given } = parseFlags(apiServer, ["--etcd-certfile=a"]);
  await expect(apiServer.run(values, [], given)).rejects.toThrow(
    "[--etcd-servers must be specified, --service-account-issuer is a required flag, --service-account-signing-key-file is a required flag, --etcd-certfile and --etcd-keyfile must be set together]",
  );
});

test.each([
  ["service-account-signing-key-file", "the file is empty"],
  ["client-ca-file", "the file is empty"],
  ["requestheader-client-ca-file", "the file is empty"],
  ["proxy-client-cert-file", "the file is empty"],
  ["proxy-client-key-file", "the file is empty"],
  ["kubelet-certificate-authority", OPENED],
  ["kubelet-client-certificate", OPENED],
  ["kubelet-client-key", OPENED],
  ["peer-ca-file", OPENED],
])("the API server with an empty --%s: %s", async (flag, outcome) => {
  const { name, asCommand } = cases[0]!;
  const words = [...kubeadmArguments(name, host), "kubernetes-version=1.37", `${flag}=/dev/null`];
  const commandLine = words.map((word) => onMachine(`--${word}`));
  expect(await outcomeOf((resources) => asCommand(commandLine, resources))).toEndWith(outcome);
});
