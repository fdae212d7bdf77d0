// What pods depend on: a CSI driver, a CNI plugin and a registry.
import { chmodSync, mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type * as core from "../../src/api/gen/core/v1.ts";
import {
  csiDrivers,
  events,
  nodes,
  persistentVolumeClaims,
  resource,
  secrets,
  storageClasses,
} from "../../src/client/resources.ts";
import type { ApiTransport } from "../../src/client/transport.ts";
import { TokenManager } from "../../src/kubelet/config/tokens.ts";
import { CsiDrivers } from "../../src/kubelet/plugins/csi-drivers.ts";
import { csiHost } from "../../src/kubelet/plugins/csi-host.ts";
import { PluginRegistry, registryDir } from "../../src/kubelet/plugins/registry.ts";
import { VolumeManager } from "../../src/kubelet/volumes/manager.ts";
import { logger } from "../../src/platform/log.ts";
import { realClock } from "../../src/platform/time/clock.ts";
import { CsiController } from "../../src/provisioner/csi/mod.ts";
import { loadConfig } from "../../src/runtime/cni/config.ts";
import { addNetwork } from "../../src/runtime/cni/invoke.ts";
import { Puller } from "../../src/runtime/images/registry.ts";
import { hostsOf } from "../../src/runtime/images/registry-hosts.ts";
import { ImageStore } from "../../src/runtime/images/store.ts";
import { MockRegistry } from "../../src/runtime/testing/registry.ts";
import { startApiServer } from "../../src/testing/api-server.ts";
import { testPki } from "../../src/testing/certificates.ts";
import { TestCsiDriver } from "../../src/testing/csi-driver.ts";
import { type Fixture, outcome, type Row } from "./cases.ts";
import { Link } from "./link.ts";

const NAMESPACE = "default";

async function startDriver(
  fixture: Fixture,
): Promise<{ api: ApiTransport; driver: TestCsiDriver; link: Link; rotate(): Promise<unknown> }> {
  const api = fixture
    .use(await startApiServer())
    .api.transport({ name: "admin", groups: ["system:masters"] });
  const driver = fixture.use(await TestCsiDriver.start(join(fixture.dir, "driver")));
  const link = fixture.use(new Link(driver.socket, join(fixture.dir, "csi.sock")));
  await api.create({ ...secrets, namespace: NAMESPACE }, { metadata: { name: "login" } });
  const rotate = (): Promise<unknown> => {
    driver.password = crypto.randomUUID();
    return resource(api, secrets, NAMESPACE).patch("login", "merge", {
      stringData: { password: driver.password },
    });
  };
  await rotate();
  return { api, driver, link, rotate };
}

export const csiNode: Row["start"] = async (fixture) => {
  const { api: transport, driver, link, rotate } = await startDriver(fixture);
  await transport.create(nodes, { metadata: { name: "one" } });
  await transport.create(csiDrivers, {
    metadata: { name: driver.name },
    spec: { podInfoOnMount: true, volumeLifecycleModes: ["Ephemeral"] },
  });
  const rootDir = join(fixture.dir, "k");
  const drivers = fixture.adopt(new CsiDrivers(transport, "one"), (opened) => opened.close());
  const tokens = new TokenManager(transport);
  const plugins = fixture.adopt(
    new PluginRegistry({
      rootDir,
      handlers: { CSIPlugin: drivers },
      log: logger("test"),
      clock: realClock,
    }),
    (opened) => opened.stop(),
  );
  const volumes = new VolumeManager({
    rootDir,
    objects: {} as never,
    tokens,
    allocatable: () => ({ cpu: "1", memory: "1Gi", "ephemeral-storage": "1Gi" }),
    node: async () => ({ metadata: {}, spec: {} }),
    warn() {},
    addresses: () => ({ podIPs: [], hostIPs: [] }),
    claim: () => Promise.reject(new Error("the pods have no PVCs")),
    persistentVolume: () => Promise.reject(new Error("the pods have no PVCs")),
    csi: csiHost({
      transport,
      drivers,
      tokens,
      rootDir,
      nodeName: "one",
      onVolumesInUseChanged: () => {},
    }),
  });
  await plugins.start();
  await driver.register(registryDir(rootDir), String(link.address));
  const volume: core.Volume = {
    name: "v",
    csi: { driver: driver.name, nodePublishSecretRef: { name: "login" } },
  };
  const pod = (): core.Pod => ({
    metadata: { name: "p", namespace: NAMESPACE, uid: crypto.randomUUID() },
    spec: { containers: [], volumes: [volume] },
  });
  return { set: link.set, rotate, probe: () => outcome(volumes.setUp(pod(), volume)) };
};

export const csiController: Row["start"] = async (fixture) => {
  const { api, driver, link, rotate } = await startDriver(fixture);
  const parameters = {
    "csi.storage.k8s.io/provisioner-secret-name": "login",
    "csi.storage.k8s.io/provisioner-secret-namespace": NAMESPACE,
  };
  await api.create(storageClasses, {
    metadata: { name: "disk" },
    provisioner: driver.name,
    parameters,
  });
  const controller = fixture.adopt(
    new CsiController({ transport: api, endpoint: String(link.address) }),
    (opened) => opened.stop(),
  );
  await controller.start();
  const claims: string[] = [];
  let needsClaim = true;
  const changed = (): void => {
    needsClaim = true;
  };
  return {
    set: (state) => link.set(state).then(changed),
    rotate: () => rotate().then(changed),
    /** Each case adds a PVC, and all of them must get a volume in the end. */
    async probe() {
      if (needsClaim) {
        const { metadata } = await resource(api, persistentVolumeClaims, NAMESPACE).create({
          metadata: {
            generateName: "data-",
            annotations: { "volume.kubernetes.io/storage-provisioner": driver.name },
          },
          spec: {
            storageClassName: "disk",
            accessModes: ["ReadWriteOnce"],
            resources: { requests: { storage: "1Gi" } },
          },
        });
        claims.push(metadata.name!);
        needsClaim = false;
      }
      if (driver.volumes.size === claims.length) return "ok";
      const { items } = await resource(api, events, NAMESPACE).list({
        fieldSelector: `regarding.name=${claims.at(-1)},type=Warning`,
      });
      return controller.notReady() ?? items.map(({ note }) => note).join();
    },
  };
};

export const cni: Row["start"] = async (fixture) => {
  let token = "";
  const install = (script: string): void =>
    chmodSync(fixture.file("plugin", `#!/bin/sh\n${script}\n`), 0o755);
  const work = (): void => install(`grep -q ${token} && echo '{"cniVersion": "1.0.0"}'`);
  const configure = (): void => {
    token = crypto.randomUUID();
    fixture.file("net.conflist", {
      cniVersion: "1.0.0",
      name: "net",
      plugins: [{ type: "plugin", token }],
    });
  };
  configure();
  const target = { containerId: "a", netns: "", ifName: "eth0", args: {}, portMappings: [] };
  return {
    async set(state) {
      rmSync(join(fixture.dir, "plugin"), { force: true });
      if (state === "up") work();
      // Hang in a child process, as an IPAM plugin might. It outlives its parent until the test
      // ends.
      if (state === "hanging")
        install(`(while [ -d '${fixture.dir}' ]; do sleep 0.2; done) & wait`);
    },
    async rotate() {
      configure();
      work();
    },
    probe: () => outcome(addNetwork(loadConfig(fixture.dir), target, [fixture.dir])),
  };
};

export const registry: Row["start"] = async (fixture) => {
  const link = fixture.use(new Link(0));
  const host = `127.0.0.1:${link.address}`;
  mkdirSync(join(fixture.dir, host));
  fixture.file(`${host}/hosts.toml`, `server = "https://${host}"\nca = "ca.crt"\n`);
  const login = { username: "jane", password: "", auth: "", identityToken: "", registryToken: "" };
  const serve = async (): Promise<void> => {
    const pki = testPki();
    const server = fixture.use(new MockRegistry(pki.issue("registry")));
    login.password = crypto.randomUUID();
    server.intercept = ({ headers }) =>
      headers.get("authorization") === `Basic ${btoa(`jane:${login.password}`)}`
        ? undefined
        : new Response(null, {
            status: 401,
            headers: { "www-authenticate": 'Basic realm="registry"' },
          });
    await server.putImage(login.password, "v1");
    fixture.file(`${host}/ca.crt`, pki.ca);
    link.target = Number(new URL(server.origin).port);
  };
  await serve();
  const puller = new Puller(new ImageStore(join(fixture.dir, "images")), (domain) =>
    hostsOf(domain, [fixture.dir]),
  );
  return {
    set: link.set,
    rotate: () => serve().then(() => link.set("up")),
    probe: () => outcome(puller.pull(`${host}/app:v1`, { ...login })),
  };
};
