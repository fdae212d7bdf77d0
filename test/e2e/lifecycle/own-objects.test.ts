// Takes the objects that kubun creates by itself through get, list, export and apply, diff, prune
// and Helm. No answer depends on the client, and no object of the user's is lost.
//
// @long
// @peers helm
// @reads src/apiserver/verbs/ src/cluster/addons/ src/kind/contents/ src/kind/kubeadm/admins.ts
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as meta from "../../../src/api/gen/meta/v1.ts";
import type { KubeList, KubeObject } from "../../../src/api/object.ts";
import { DEFAULTS_MANAGER, isUnchangedDefault } from "../../../src/api/rules/default-objects.ts";
import { loadKubeconfig } from "../../../src/client/kubeconfig.ts";
import { removeTree } from "../../../src/platform/remove-tree.ts";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { ok, program } from "../support/cluster.ts";
import { helm } from "../support/tools.ts";

const clientHeaders: readonly Record<string, string>[] = [
  { "user-agent": "Helm/4.1.4" },
  { "user-agent": "helm-controller/v0.0.0" },
  ...["get", "apply", "diff", "replace"].map((verb) => ({
    "user-agent": "kubectl/v1.35.0",
    "kubectl-command": `kubectl ${verb}`,
  })),
];

/** Components keep rewriting these, so an export is out of date at once. They are only read. */
const volatileKinds = ["Event", "Lease"];

const labels = { own: "yes" };

/** The user's objects, under names that kubun uses in some cluster. */
const usersObjects = [
  {
    apiVersion: "storage.k8s.io/v1",
    kind: "StorageClass",
    metadata: { name: "standard", labels },
    provisioner: "example.com/own",
  },
  {
    apiVersion: "node.k8s.io/v1",
    kind: "RuntimeClass",
    metadata: { name: "bun", labels },
    handler: "own",
  },
  ...["kube-scheduler", "kube-controller-manager"].map((name) => ({
    apiVersion: "v1",
    kind: "Service",
    metadata: { name, namespace: "kube-system", labels },
    spec: { type: "NodePort", ports: [{ name: "web", port: 80 }] },
  })),
];

const pruneFlags = (objects: readonly KubeObject[]): string =>
  `--prune -l own=yes ${[...new Set(objects.map(({ apiVersion, kind }) => `--prune-allowlist=${apiVersion === "v1" ? "core/v1" : apiVersion}/${kind}`))].join(" ")}`;

function exported(object: KubeObject): KubeObject {
  const { name, namespace, labels, annotations } = object.metadata;
  return {
    ...object,
    metadata: { name, namespace, labels, annotations },
    status: undefined,
  } as KubeObject;
}

const idOf = ({ kind, metadata }: KubeObject): string =>
  `${kind} ${metadata.namespace ?? ""}/${metadata.name}`;
const uidsOf = (objects: Iterable<KubeObject>): Record<string, unknown> =>
  Object.fromEntries(Array.from(objects, (each) => [idOf(each), each.metadata.uid]));

describe
  .skipIf(lacks(...containers, "slirp4netns", "kubectl"))
  .each(["up --detach --name own", "kind create cluster --name own"])("kubun %s", (create) => {
  let dir: string;
  let read: <T>(path: string, headers?: Record<string, string>) => Promise<T>;
  const sh = (script: string, sendsHeaders = true): Promise<string> =>
    ok(["sh", "-ec", `cd "$HOME"; ${script}`], {
      timeout: 400_000,
      env: {
        HOME: dir,
        KUBUN_HOME: join(dir, "state"),
        KUBECONFIG: join(dir, "kubeconfig"),
        KUBECTL_COMMAND_HEADERS: String(sendsHeaders),
      },
    });

  /** The objects of the lists, by their paths. */
  async function listAll(headers?: Record<string, string>): Promise<Map<string, KubeObject>> {
    const { groups } = await read<meta.APIGroupList>("/apis");
    const found = new Map<string, KubeObject>();
    for (const apiVersion of ["v1", ...groups.map((each) => each.preferredVersion!.groupVersion)]) {
      const base = apiVersion === "v1" ? "/api/v1" : `/apis/${apiVersion}`;
      const { resources } = await read<meta.APIResourceList>(base);
      for (const { name, kind } of resources.filter(({ verbs }) => verbs.includes("watch")))
        for (const item of (await read<KubeList<KubeObject>>(`${base}/${name}`, headers)).items) {
          const scope = item.metadata.namespace ? `/namespaces/${item.metadata.namespace}` : "";
          found.set(`${base}${scope}/${name}/${item.metadata.name}`, { ...item, apiVersion, kind });
        }
    }
    return found;
  }

  /** Writes a chart, whose file `objects.yaml` kubectl reads too. */
  function writeChart(name: string, objects: readonly object[]): void {
    mkdirSync(join(dir, name, "templates"), { recursive: true });
    const write = (file: string, text: string): void => writeFileSync(join(dir, name, file), text);
    write("Chart.yaml", `{ apiVersion: v2, name: ${name}, version: 1.0.0 }`);
    write("templates/all.yaml", '{{ .Files.Get "objects.yaml" }}');
    write("objects.yaml", objects.map((each) => `---\n${JSON.stringify(each)}\n`).join(""));
  }

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), "kubun-e2e-"));
    await sh(`${program.join(" ")} ${create}`);
    const { server, ca, cert, key } = await loadKubeconfig(join(dir, "kubeconfig"));
    read = async (path, headers = {}) =>
      (await fetch(server + path, { headers, tls: { ca, cert, key } })).json();
  });
  afterAll(async () => {
    await sh(`${program.join(" ")} down --name own --purge --grace-period 0`);
    await removeTree(dir);
  });

  test("get and list give every client the same objects", async () => {
    const objects = await listAll();
    expect(objects.size).toBeGreaterThan(100);
    for (const headers of clientHeaders) {
      expect(uidsOf((await listAll(headers)).values())).toMatchObject(uidsOf(objects.values()));
      for (const [path, listed] of objects) {
        const got = await read<KubeObject>(path, headers);
        expect(got.metadata.uid, path).toBe(listed.metadata.uid);
        if (got.metadata.resourceVersion === listed.metadata.resourceVersion)
          expect(got).toEqual(listed);
      }
    }
  });

  const FILE = "-f own/objects.yaml";
  const prune = (): string => `kubectl apply ${FILE} ${pruneFlags(usersObjects)}`;
  const serverSide = (): string =>
    `kubectl diff --server-side ${FILE} || test $? = 1; kubectl apply --server-side ${FILE}`;
  const installs: [title: string, script: () => string, sendsHeaders: boolean][] = [
    ["apply --prune", prune, true],
    ["apply --prune without kubectl's headers", prune, false],
    ["a server-side diff and apply", serverSide, true],
    ["the same without kubectl's headers", serverSide, false],
    ["Helm", () => `${helm()} install own own --take-ownership; ${helm()} upgrade own own`, true],
  ];

  test.each(installs)(
    "%s keeps the user's objects of the same names",
    async (_, script, sendsHeaders) => {
      const ids = usersObjects.map(idOf);
      const defaults = [...(await listAll()).values()].filter((each) => ids.includes(idOf(each)));
      expect(defaults.filter(isUnchangedDefault)).toHaveLength(create.startsWith("kind") ? 2 : 4);
      writeChart("own", usersObjects);
      await sh(script(), sendsHeaders);
      const { items } = JSON.parse(await sh(`kubectl get ${FILE} -o json`));
      expect(items).toMatchObject(usersObjects);
      expect(uidsOf(items)).toMatchObject(uidsOf(defaults));
      writeChart("defaults", defaults.map(exported));
      await sh(
        `kubectl delete ${FILE}; kubectl create --field-manager ${DEFAULTS_MANAGER} -f defaults/objects.yaml`,
      );
    },
  );

  test("every object keeps its UID through export, diff, apply --prune and Helm", async () => {
    // The Services of the last test get new EndpointSlices.
    await sh("kubectl wait -n kube-system endpoints --all --for=jsonpath={.subsets}");
    const objects = [...(await listAll()).values()].filter(
      ({ kind }) => !volatileKinds.includes(kind!),
    );
    const manifests = objects.map(exported).map((each) => ({
      ...each,
      // Controllers copy a Service's labels to its endpoints, which are in the export too.
      metadata: { ...each.metadata, labels: { ...each.metadata.labels, ...labels } },
    }));
    writeChart("all", manifests);
    const expectKept = async (): Promise<void> =>
      expect(uidsOf((await listAll()).values())).toMatchObject(uidsOf(objects));
    for (const sendsHeaders of [true, false]) {
      const diff = await sh("kubectl diff -f all/objects.yaml || test $? = 1", sendsHeaders);
      expect(diff).not.toMatch(/^[+-] +uid:/m);
      await sh(`kubectl apply -f all/objects.yaml ${pruneFlags(objects)}`, sendsHeaders);
      await expectKept();
    }
    await sh(`${helm()} install all all --take-ownership --force-conflicts`);
    await expectKept();
  }, 900_000);
});
