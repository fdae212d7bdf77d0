// Gives pods device files of this machine, by dynamic resource allocation:
//
//   bun examples/devices/driver.ts /dev/fuse /dev/net/tun
//
// KUBELET_DIR is the kubelet's root directory (default: that of ./.kubun, or of the cluster dev).
// NODE_NAME is the node (default: the only one).
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { basename, join, resolve } from "node:path";
import { builtin, Client } from "kubun/client";
import { createRpcServer, DRAPlugin, Registration, service } from "kubun/devices";

const DRIVER = "files.example.com";
/** How many pods can use a device file at the same time. */
const TIMES = 8;
const CDI_FILE = "/var/run/cdi/files.example.com.json";

const files = process.argv.slice(2);
const dataDir = existsSync(".kubun") ? ".kubun" : "/var/lib/kubun/clusters/dev";
const kubelet = resolve(process.env.KUBELET_DIR ?? `${dataDir}/node/kubelet`);
const client = await Client.connect("device-files");
const nodeName =
  process.env.NODE_NAME ?? (await client.in(builtin("v1/Node")).list()).items[0]!.metadata.name!;

const devices = files.flatMap((path) =>
  Array.from({ length: TIMES }, (_, i) => ({ path, name: `${basename(path)}-${i}` })),
);

// The CDI spec: what the container runtime adds to a container that gets a device.
mkdirSync("/var/run/cdi", { recursive: true });
const described = devices.map(({ name, path }) => ({
  name,
  containerEdits: { deviceNodes: [{ path }] },
}));
writeFileSync(
  CDI_FILE,
  JSON.stringify({ cdiVersion: "0.6.0", kind: `${DRIVER}/file`, devices: described }),
);

// The kubelet's gRPC calls. Nothing needs preparing, so this returns the devices allocated to the
// ResourceClaim.
const claims = builtin("resource.k8s.io/v1/ResourceClaim");
const plugin = service(DRAPlugin, {
  async nodePrepareResources(request) {
    const prepared = request.claims.map(async ({ uid, namespace, name }) => {
      const { status } = await client.in(claims, namespace).get(name);
      const results = (status?.allocation?.devices?.results ?? []).filter(
        (r) => r.driver === DRIVER,
      );
      const devices = results.map((r) => ({
        requestNames: [r.request.split("/")[0]!],
        poolName: r.pool,
        deviceName: r.device,
        cdiDeviceIds: [`${DRIVER}/file=${r.device}`],
      }));
      return [uid, { devices }] as const;
    });
    return { claims: Object.fromEntries(await Promise.all(prepared)) };
  },
  nodeUnprepareResources: (request) => ({
    claims: Object.fromEntries(request.claims.map(({ uid }) => [uid, {}])),
  }),
});

const socket = join(kubelet, "plugins", DRIVER, "dra.sock");
const registration = join(kubelet, "plugins_registry", `${DRIVER}-reg.sock`);
mkdirSync(join(kubelet, "plugins", DRIVER), { recursive: true });
for (const path of [socket, registration]) rmSync(path, { force: true });

// The ResourceSlice that the scheduler allocates from, published once the driver has registered.
const publish = () =>
  client.apply(builtin("resource.k8s.io/v1/ResourceSlice"), {
    metadata: { name: `${nodeName}-${DRIVER}` },
    spec: {
      driver: DRIVER,
      nodeName,
      pool: { name: nodeName, generation: 1, resourceSliceCount: 1 },
      devices: devices.map(({ name, path }) => ({ name, attributes: { path: { string: path } } })),
    },
  });
const registrar = service(Registration, {
  getInfo: () => ({
    type: "DRAPlugin",
    name: DRIVER,
    endpoint: socket,
    supportedVersions: ["v1.DRAPlugin"],
  }),
  async notifyRegistrationStatus({ pluginRegistered, error }) {
    if (!pluginRegistered) throw new Error(error);
    await publish();
    console.log(`${nodeName} has ${devices.length} devices`);
    return {};
  },
});

await createRpcServer({ services: [plugin] }).listen({ unix: socket });
await createRpcServer({ services: [registrar] }).listen({ unix: registration });

for (const signal of ["SIGINT", "SIGTERM"] as const)
  process.on(signal, () => {
    for (const path of [registration, CDI_FILE]) rmSync(path, { force: true });
    process.exit(0);
  });
