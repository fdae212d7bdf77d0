// Each phase of the ServiceAccount plugin on its own. In a server, one hides a gap in the other.
import { describe, expect, spyOn, test } from "bun:test";
import type * as core from "../../api/gen/core/v1.ts";
import { PluginHarness, type RequestOptions, refusalOf } from "../testing/plugin-harness.ts";
import { serviceAccount } from "./service-account.ts";

const MOUNT_PATH = "/var/run/secrets/kubernetes.io/serviceaccount";
const account = (name: string, fields?: object, annotations?: object): object => ({
  metadata: { name, namespace: "n", annotations },
  ...fields,
});
const cluster = new PluginHarness().store(
  "v1/ServiceAccount",
  account("default"),
  account("tokenless", { automountServiceAccountToken: false }),
  account("puller", { imagePullSecrets: [{ name: "registry" }] }),
  account(
    "strict",
    { secrets: [{ name: "listed" }] },
    { "kubernetes.io/enforce-mountable-secrets": "true" },
  ),
);
const plugin = cluster.plugin(serviceAccount);

const podOf = (spec?: object, annotations?: object): core.Pod =>
  ({
    metadata: { name: "p", namespace: "n", annotations },
    spec: { containers: [{ name: "c" }], ...spec },
  }) as core.Pod;
const mirrorPodOf = (spec?: object): core.Pod =>
  podOf(spec, { "kubernetes.io/config.mirror": "a" });
const mounting = (secretName: string): object => ({
  volumes: [{ name: "v", secret: { secretName } }],
});
const projecting = (...sources: object[]): object => ({
  volumes: [{ name: "other" }, { name: "v", projected: { sources } }],
});

async function admitted(spec?: object): Promise<core.PodSpec> {
  const pod = podOf(spec);
  await plugin.admit!(cluster.request("v1/Pod", pod));
  return pod.spec;
}

test("a pod gets the default ServiceAccount, whose token each container mounts", async () => {
  const own = { name: "own", mountPath: "/own" };
  const spec = await admitted({
    initContainers: [{ name: "i", volumeMounts: [own] }],
    volumes: [{ name: "own" }],
  });
  expect(spec).toMatchObject({
    serviceAccountName: "default",
    serviceAccount: "default",
    volumes: [
      { name: "own" },
      { projected: { sources: [{ serviceAccountToken: { path: "token" } }, {}, {}] } },
    ],
  });
  const mount = { name: spec.volumes![1]!.name, readOnly: true, mountPath: MOUNT_PATH };
  expect(mount.name).toStartWith("kube-api-access-");
  expect(spec.initContainers![0]!.volumeMounts).toEqual([own, mount]);
  expect(spec.containers[0]!.volumeMounts).toEqual([mount]);
});

test("a pod's own token volume and mounts are not repeated", async () => {
  const volumes = [{ name: "kube-api-access-own" }];
  expect(await admitted({ volumes })).toMatchObject({
    volumes,
    containers: [{ volumeMounts: volumes }],
  });
  const volumeMounts = ["/a", MOUNT_PATH].map((mountPath) => ({ name: "own", mountPath }));
  const spec = await admitted({ containers: [{ name: "c", volumeMounts }] });
  expect([spec.volumes, spec.containers[0]!.volumeMounts]).toEqual([undefined, volumeMounts]);
});

test.each([
  ["default", false, false],
  ["tokenless", undefined, false],
  ["tokenless", true, true],
])(
  "a pod's automountServiceAccountToken overrides its ServiceAccount's (%s, %p)",
  async (serviceAccountName, automountServiceAccountToken, isMounted) => {
    const { volumes } = await admitted({ serviceAccountName, automountServiceAccountToken });
    expect(volumes !== undefined).toBe(isMounted);
  },
);

test("only a pod without imagePullSecrets gets those of its ServiceAccount", async () => {
  const secretsOf = async (imagePullSecrets?: object[]) =>
    (await admitted({ serviceAccountName: "puller", imagePullSecrets })).imagePullSecrets;
  expect(await secretsOf()).toEqual([{ name: "registry" }]);
  expect(await secretsOf([{ name: "own" }])).toEqual([{ name: "own" }]);
});

test("a pod waits for the default ServiceAccount, but for no other", async () => {
  using get = spyOn(cluster.source, "get");
  get.mockResolvedValueOnce(undefined);
  expect((await admitted()).serviceAccountName).toBe("default");
  get.mockResolvedValueOnce(undefined);
  await expect(admitted({ serviceAccountName: "puller" })).rejects.toThrow("not found");
});

describe.each(["admit", "validate"] as const)("the phase %s", (phase) => {
  const messageFor = async (pod: core.Pod, options?: RequestOptions) =>
    (await refusalOf(() => plugin[phase]!(cluster.request("v1/Pod", pod, options))))?.message;

  test("refuses a new pod whose ServiceAccount is missing, but not an update", async () => {
    const pod = podOf({ serviceAccountName: "gone" });
    expect(await messageFor(pod)).toBe(
      'pods "p" is forbidden: error looking up service account n/gone: serviceaccount "gone" not found',
    );
    expect(await messageFor(pod, { old: pod })).toBeUndefined();
  });

  test("limits a pod to the mountable Secrets", async () => {
    const pod = (secret: string) => podOf({ serviceAccountName: "strict", ...mounting(secret) });
    expect(await messageFor(pod("listed"))).toBeUndefined();
    expect(await messageFor(pod("other"))).toContain('secret.secretName="other" is not allowed');
  });

  test("admits a mirror pod without credentials unchanged", async () => {
    const spec = projecting({ downwardAPI: {} });
    const pod = mirrorPodOf(spec);
    expect(await messageFor(pod)).toBeUndefined();
    expect(pod).toEqual(mirrorPodOf(spec));
  });

  test.each([
    ["reference service accounts", { serviceAccountName: "default" }],
    ["reference secrets", mounting("listed")],
    [
      "use ServiceAccountToken volume projections",
      projecting({ downwardAPI: {} }, { serviceAccountToken: { path: "a" } }),
    ],
  ])("does not let a mirror pod %s", async (what, spec) => {
    expect(await messageFor(mirrorPodOf(spec))).toEndWith(`a mirror pod may not ${what}`);
  });
});

test("a pod from which a webhook removed the ServiceAccount is refused", async () => {
  expect(await refusalOf(() => plugin.validate!(cluster.request("v1/Pod", podOf())))).toMatchObject(
    { code: 403, message: 'pods "p" is forbidden: no service account specified for pod n/p' },
  );
});

test("an ephemeral container is limited to the mountable Secrets", async () => {
  const debugWith = (name: string) => {
    const ephemeralContainers = [{ name: "e", envFrom: [{ secretRef: { name } }] }];
    const pod = podOf({ serviceAccountName: "strict", ephemeralContainers });
    const options = { old: podOf(), subresource: "ephemeralcontainers" };
    return refusalOf(() => plugin.validate!(cluster.request("v1/Pod", pod, options)));
  };
  expect(await debugWith("listed")).toBeUndefined();
  expect((await debugWith("other"))?.message).toStartWith("ephemeral container e with envFrom");
});
