// `kubun restore --namespace` brings back a deleted namespace in a running cluster.
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { until } from "../support/cluster.ts";
import { type TestHost, TestNetwork } from "../support/hosts.ts";
import { applyDatabase, askDatabase } from "../support/stateful.ts";

const TIMEOUT = 400_000;

const DEFINITION = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: shops.example.com }
spec:
  group: example.com
  scope: Namespaced
  names: { kind: Shop, plural: shops }
  versions:
    - name: v1
      served: true
      storage: true
      subresources: { status: {} }
      schema: { openAPIV3Schema: { type: object, x-kubernetes-preserve-unknown-fields: true } }
`;

const OBJECTS = `
apiVersion: example.com/v1
kind: Shop
metadata: { name: main }
spec: { size: 1 }
---
apiVersion: batch/v1
kind: Job
metadata: { name: migrate }
spec:
  template:
    spec:
      restartPolicy: Never
      containers: [{ name: main, image: kubun.dev/bun, args: [-e, "1"] }]
---
apiVersion: apps/v1
kind: Deployment
metadata: { name: web }
spec:
  selector: { matchLabels: { app: web } }
  template:
    metadata: { labels: { app: web } }
    spec:
      terminationGracePeriodSeconds: 0
      containers: [{ name: web, image: "web:1", imagePullPolicy: Never, command: [bun, /main.js] }]
`;

describe.skipIf(lacks(...containers))("a deleted namespace", () => {
  let network: TestNetwork;
  let host: TestHost;
  let data: string;
  let before: string;

  const get = (what: string, path: string): Promise<string> =>
    host.sh(`kubectl get ${what} -o 'jsonpath=${path}'`);

  /** What must be as it was. */
  const describeNamespace = async (): Promise<string> =>
    (
      await Promise.all([
        get("pvc", "{..volumeName} {..phase}"),
        get("service db", "{.spec.clusterIP}"),
        get("secret password", "{.data} {..ownerReferences[*].name}"),
        get("serviceaccount default", "{.imagePullSecrets}"),
        get("shop main", "{.spec} {.status} {.metadata.labels}"),
        get("job migrate", "{.spec.suspend} {.status.succeeded} {.status.completionTime}"),
        get("replicasets", "{.items[*].metadata.name} {..ownerReferences[*].name}"),
      ])
    ).join("\n");

  beforeAll(async () => {
    network = await TestNetwork.create();
    host = await network.host("one");
    await host.sh(`kubun up --name shop --detach --secrets-encryption
      kubectl create namespace team; kubectl config set-context --current --namespace team
      mkdir image; echo 'setInterval(() => {}, 1e6)' >image/main.js
      printf 'FROM kubun.dev/bun\\nCOPY main.js /\\n' >image/Dockerfile; kubun image build image -t web:1`);
    await host.sh("kubectl apply -f -; kubectl wait --for condition=Established crd --all", {
      stdin: DEFINITION,
    });
    await applyDatabase(host);
    await host.sh("kubectl apply --server-side -f -", { stdin: OBJECTS });
    const uid = await get("shop main", "{.metadata.uid}");
    const owner = { apiVersion: "example.com/v1", kind: "Shop", name: "main", uid };
    await host.sh(`kubectl create secret generic password --from-literal word=hello
      kubectl patch secret password -p '${JSON.stringify({ metadata: { ownerReferences: [owner] } })}'
      kubectl patch shop main --subresource status --type merge -p '{"status":{"phase":"Open"}}'
      kubectl patch serviceaccount default -p '{"imagePullSecrets":[{"name":"registry"}]}'
      kubectl wait --for condition=Complete job migrate --timeout 150s`);
    data = await askDatabase(host);
    before = await describeNamespace();
    await host.sh("kubun backup shop.backup; kubun backup bare.backup --volumes=false");
    await host.sh(`kubectl delete namespace team; kubectl delete crd --all
      kubun image rm web:1 --force; kubectl -n default create configmap newer`);
  }, TIMEOUT);

  afterAll(() => network?.[Symbol.asyncDispose](), TIMEOUT);

  test(
    "is not restored from a backup that lacks it, or lacks its data",
    async () => {
      const restore = (...args: string[]) => host.run(["kubun", "restore", ...args]);
      expect(await restore("shop.backup", "-n", "other")).toMatchObject({
        code: 2,
        stderr: expect.stringMatching(/has no namespace other.* namespaces: default, .*team/),
      });
      expect(await restore("bare.backup", "-n", "team")).toMatchObject({
        code: 2,
        stderr: expect.stringContaining("--empty-volumes"),
      });
      expect(await host.sh("kubectl get namespaces -o name")).not.toContain("team");
    },
    TIMEOUT,
  );

  test(
    "comes back with its data, image and owners, also after an interruption",
    async () => {
      // The restore cannot finish while this policy denies its last writes.
      await host.sh(`kubectl create -f - <<EOF
{"apiVersion":"admissionregistration.k8s.io/v1","kind":"ValidatingAdmissionPolicy","metadata":{"name":"hold"},
 "spec":{"matchConstraints":{"resourceRules":[{"apiGroups":["*"],"apiVersions":["*"],"operations":["UPDATE"],"resources":["secrets","jobs"]},
 {"apiGroups":["apps"],"apiVersions":["*"],"operations":["CREATE"],"resources":["deployments"]}]},"validations":[{"expression":"false"}]}}
{"apiVersion":"admissionregistration.k8s.io/v1","kind":"ValidatingAdmissionPolicyBinding","metadata":{"name":"hold"},
 "spec":{"policyName":"hold","validationActions":["Deny"]}}
EOF`);
      const probe = "kubectl -n default create deployment x --image x --dry-run=server".split(" ");
      await until("the policy", async () => (await host.run(probe)).code !== 0);
      expect(await host.run(["kubun", "restore", "shop.backup", "-n", "team"])).toMatchObject({
        code: 1,
        stdout: expect.stringContaining("1 image and 1 volume"),
        stderr: expect.stringMatching(/repeat the command.*Deployment web: .*hold/s),
      });
      await host.sh("kubectl delete validatingadmissionpolicybinding hold");
      await until("no policy", async () => (await host.run(probe)).code === 0);
      await host.sh("kubun restore shop.backup -n team deploy/web");
      await host.sh("kubun restore shop.backup --namespace team");

      expect(await askDatabase(host)).toBe(data);
      await host.sh("kubectl rollout status deployment web --timeout 100s");
      expect(await describeNamespace()).toBe(before);
      expect(await get("secret password", "{..ownerReferences[*].uid}")).toBe(
        await get("shop main", "{.metadata.uid}"),
      );
      expect(await host.sh("kubectl get pods,events -o name")).not.toMatch(/migrate-/);
      expect(await host.sh("kubectl get all,secrets,ns -l kubun.dev/restoring -o name")).toBe("");
      await host.sh("kubectl -n default get configmap newer");
      // The field managers are back too.
      await host.sh("kubectl apply --server-side -f -", {
        stdin: OBJECTS.replace("size: 1", "size: 2"),
      });
    },
    TIMEOUT,
  );

  test(
    "is not overwritten by another restore",
    async () => {
      await host.sh("kubectl exec db-0 -- bun -e \"fs.writeFileSync('/data/id', 'newer')\"");
      expect(await host.sh("kubun restore shop.backup -n team --all")).toStartWith(
        "Restored 0 objects, 0 images and 0 volumes",
      );
      expect(await host.sh("kubun restore shop.backup -n team")).toStartWith("Nothing is missing");
      expect(
        await host.run("kubun restore shop.backup -n team pvc/data-db-0".split(" ")),
      ).toMatchObject({
        code: 2,
        stderr: expect.stringContaining("it exists, and is not overwritten"),
      });
      expect([await askDatabase(host), await get("shop main", "{.spec.size}")]).toEqual([
        "newer",
        "2",
      ]);
    },
    TIMEOUT,
  );

  test(
    "lists what it lacks, and gets only the named objects with what they need",
    async () => {
      await host.sh(
        "kubectl delete deployment/web job/migrate crd/shops.example.com --cascade=foreground",
      );
      expect(await host.run(["kubun", "restore", "shop.backup", "-n", "team"])).toMatchObject({
        code: 2,
        stdout: expect.stringMatching(/^ {2}deployment.apps\/web$/m),
        stderr: expect.stringContaining("--all"),
      });
      const planned = await host.sh("kubun restore shop.backup -n team shops/main --dry-run");
      const restored = await host.sh("kubun restore shop.backup -n team shops/main");
      expect(restored.split("\n  ").slice(1)).toEqual([
        "customresourcedefinition.apiextensions.k8s.io/shops.example.com",
        "secret/password",
        "shop.example.com/main\n",
      ]);
      expect(planned).toBe(restored.replace("Restored", "Would restore"));
      expect(await host.sh("kubectl get deployments,jobs -o name")).toBe("");
    },
    TIMEOUT,
  );

  test(
    "says what holds a deleted PVC, and SIGTERM ends the wait for it",
    async () => {
      await host.sh(`kubectl patch pvc data-db-0 --type json -p '[{"op":"add","path":"/metadata/finalizers/-","value":"example.com/hold"}]'
        kubectl delete pvc data-db-0 --wait=false`);
      expect(
        await host.run(["kubun", "restore", "shop.backup", "-n", "team", "--all"]),
      ).toMatchObject({
        code: 2,
        stderr: expect.stringContaining("kubectl -n team delete pod db-0"),
      });
      const output =
        await host.sh(`kubectl delete statefulset db; kubectl delete pod db-0 --now --ignore-not-found
        kubun restore shop.backup -n team sts/db 2>log & pid=$!
        until grep -qs Waiting log; do kill -0 $pid || break; sleep 0.1; done
        kill $pid; wait $pid || cat log`);
      expect(output).toMatch(/Waiting for the deletion of the PVC data-db-0.*interrupted/s);
    },
    TIMEOUT,
  );
});
