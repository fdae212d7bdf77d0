// A test DRA driver that serves its registration and plugin sockets in the kubelet's root
// directory.
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { DRAPlugin } from "../../rpc/gen/kubelet/dra_pb.ts";
import { Registration } from "../../rpc/gen/kubelet/registration_pb.ts";
import { createRpcServer, service } from "../../rpc/server.ts";
import { registryDir } from "../plugins/registry.ts";

export const DRIVER = "gpu.example.com";

export interface TestDriver {
  /** The calls received so far, in order, as "prepare NAME" or "unprepare NAME". */
  readonly calls: string[];
  /** If set, preparation fails with this error. */
  prepareError: string | undefined;
  stop(): Promise<void>;
}

/**
 * Starts a driver that prepares one CDI device per ResourceClaim, named
 * "gpu.example.com/device=NAME".
 */
export async function testDriver(rootDir: string): Promise<TestDriver> {
  const directory = join(rootDir, "plugins", DRIVER);
  const [own, registration] = [
    join(directory, "dra.sock"),
    join(registryDir(rootDir), `${DRIVER}-reg.sock`),
  ];
  for (const dir of [directory, registryDir(rootDir)]) mkdirSync(dir, { recursive: true });
  const calls: string[] = [];
  const driver: TestDriver = {
    calls,
    prepareError: undefined,
    async stop() {
      rmSync(registration, { force: true });
      await Promise.all(listeners.map((l) => l.close()));
    },
  };
  const plugin = service(DRAPlugin, {
    nodePrepareResources: ({ claims }) => ({
      claims: Object.fromEntries(
        claims.map(({ uid, name }) => {
          if (driver.prepareError) return [uid, { error: driver.prepareError }];
          calls.push(`prepare ${name}`);
          return [
            uid,
            {
              devices: [
                {
                  poolName: "n",
                  deviceName: `dev-${name}`,
                  cdiDeviceIds: [`${DRIVER}/device=${name}`],
                },
              ],
            },
          ];
        }),
      ),
    }),
    nodeUnprepareResources: ({ claims }) => ({
      claims: Object.fromEntries(
        claims.map(({ uid, name }) => {
          calls.push(`unprepare ${name}`);
          return [uid, {}];
        }),
      ),
    }),
  });
  const info = service(Registration, {
    getInfo: () => ({
      type: "DRAPlugin",
      name: DRIVER,
      endpoint: own,
      supportedVersions: ["v1.DRAPlugin"],
    }),
    notifyRegistrationStatus: () => ({}),
  });
  const listeners = [
    await createRpcServer({ services: [plugin] }).listen({ unix: own }),
    await createRpcServer({ services: [info] }).listen({ unix: registration }),
  ];
  return driver;
}
