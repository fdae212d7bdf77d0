// Creates a generated pod and the objects that it needs on one side, and does for it what
// controllers and the scheduler would.

import type * as core from "../../../src/api/gen/core/v1.ts";
import { minorOf } from "../../../src/api/version.ts";
import {
  configMaps,
  csiDrivers,
  namespaces,
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  pods,
  resourceClaims,
  runtimeClasses,
  secrets,
  serviceAccounts,
  services,
} from "../../../src/client/resources.ts";
import type { ApiTransport } from "../../../src/client/transport.ts";
import { type Case, OBJECT, objectData } from "./generate.ts";
import type { Side } from "./kubelets.ts";
import { DRIVER, resourceOf } from "./recording-drivers.ts";
import { RUNTIME_HANDLER } from "./recording-runtime.ts";

async function bindVolume(
  api: ApiTransport,
  namespace: string,
  name: string,
  { metadata, spec }: core.PersistentVolume,
): Promise<void> {
  const { accessModes, capacity } = spec;
  const [claims, volumeName] = [{ ...persistentVolumeClaims, namespace }, `${namespace}-${name}`];
  const claim = await api.create(claims, {
    metadata: { name },
    spec: { accessModes, volumeName, resources: { requests: capacity } },
  });
  const claimRef = { namespace, name, uid: claim.metadata.uid };
  await api.create(persistentVolumes, {
    metadata: { ...metadata, name: volumeName },
    spec: { ...spec, claimRef },
  });
  await api.patch({ ...claims, name, subresource: "status" }, "merge", {
    status: { phase: "Bound", capacity },
  });
}

async function allocateClaim(
  api: ApiTransport,
  namespace: string,
  name: string,
  uid: string,
): Promise<void> {
  const claims = { ...resourceClaims, namespace };
  const requests = ["a", "b"].map((request) => ({
    name: request,
    exactly: { deviceClassName: "any" },
  }));
  await api.create(claims, { metadata: { name }, spec: { devices: { requests } } });
  const results = requests.map(({ name: request }) => ({
    request,
    driver: DRIVER,
    pool: "pool",
    device: request,
  }));
  const status = {
    allocation: { devices: { results } },
    reservedFor: [{ resource: "pods", name, uid }],
  };
  await api.patch({ ...claims, name, subresource: "status" }, "merge", { status });
}

export async function createPod(
  api: ApiTransport,
  side: Side,
  { pod, volume, devices, fault }: Case,
  cleanUp: AsyncDisposableStack,
): Promise<void> {
  const [namespace, name] = [side.name, pod.metadata.name!];
  const target = { ...pods, namespace, name };
  if (fault) side.runtime.calls.faults.set(name, fault);
  if (volume) await bindVolume(api, namespace, name, volume);
  if (devices) {
    cleanUp.use(await side.drivers.serveDevices(name, devices));
    while (
      !Number(
        (await api.get<core.Node>({ ...nodes, name: side.name })).status?.allocatable?.[
          resourceOf(name)
        ],
      )
    )
      await side.runtime.listed();
  }
  const uid = (await api.create({ ...pods, namespace }, pod)).metadata.uid!;
  cleanUp.defer(async () => {
    await api.delete(target, { gracePeriodSeconds: 0 });
    await api.patch(target, "merge", { metadata: { finalizers: null } });
    side.runtime.calls.faults.delete(name);
    side.runtime.forget(uid);
  });
  if (pod.spec.resourceClaims) await allocateClaim(api, namespace, name, uid);
  await api.create(
    { ...target, subresource: "binding" },
    { metadata: { name }, target: { name: side.name } },
  );
}

export async function prepareNamespace(
  api: ApiTransport,
  { name: namespace }: Side,
  clusterIP: string,
  version: string,
): Promise<void> {
  // 1.34.3 cannot start a container with a variable that is not UTF-8.
  const BINARY = minorOf(version) < 35 ? "text" : "\xff\xc3(";
  const metadata = { name: OBJECT };
  const encoded = Object.fromEntries(
    Object.entries({ ...objectData, BINARY }).map(([key, value]) => [key, btoa(value)]),
  );
  await api.create(namespaces, { metadata: { name: namespace } });
  await api.create({ ...serviceAccounts, namespace }, { metadata: { name: "default" } });
  await api.create(
    { ...configMaps, namespace },
    { metadata: { name: "kube-root-ca.crt" }, data: { "ca.crt": "" } },
  );
  await api.create({ ...configMaps, namespace }, { metadata, data: objectData });
  await api.create({ ...secrets, namespace }, { metadata, data: encoded });
  await api.create(
    { ...services, namespace },
    { metadata, spec: { clusterIP, ports: [{ name: "http-web", port: 80 }] } },
  );
}

export async function defineCsiDriver(api: ApiTransport): Promise<void> {
  const spec = {
    attachRequired: false,
    podInfoOnMount: true,
    volumeLifecycleModes: ["Persistent", "Ephemeral"],
  };
  await api.create(csiDrivers, { metadata: { name: DRIVER }, spec });
}

export async function defineRuntimeClass(api: ApiTransport): Promise<void> {
  const overhead = { podFixed: { cpu: "4m", memory: "8Mi" } };
  await api.create(runtimeClasses, {
    metadata: { name: RUNTIME_HANDLER },
    handler: RUNTIME_HANDLER,
    overhead,
  });
}
