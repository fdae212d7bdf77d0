// A module from `pepr build` mutates and validates, with the certificate that Pepr made for it. That
// certificate and its CA have empty subjects. The module runs beside the API server, without a pod.
//
// @long
// @peers pepr
// @reads src/platform/tls/ src/platform/runtime/ src/apiserver/webhooks/
import { expect, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { gunzipSync } from "node:zlib";
import { parseAllDocuments } from "yaml";
import { startApiServer } from "../../src/testing/api-server.ts";
import { lacks } from "../../src/testing/needs.ts";
import { freePort } from "../../src/testing/ports.ts";
import { until } from "../../src/testing/until.ts";
import { pepr } from "../e2e/support/tools.ts";

const source = `import { a, Capability, PeprModule } from "pepr";
import config from "./package.json";

const shop = new Capability({ name: "shop", description: "shop", namespaces: ["default"] });
shop
  .When(a.ConfigMap)
  .IsCreated()
  .Mutate((request) => void request.SetLabel("pepr", "was-here"))
  .Validate((request) => (request.HasLabel("evil") ? request.Deny("no evil") : request.Approve()));

const peprModule = new PeprModule(config, [shop], { deferStart: true });
if (process.env.PORT) peprModule.start(Number(process.env.PORT));
`;

const project = {
  name: "shop",
  version: "0.0.1",
  description: "shop",
  pepr: { uuid: "shop", onError: "reject", alwaysIgnore: { namespaces: [] } },
};

/** Pepr's image creates this before it runs a module. */
const storeDefinition = {
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: "peprstores.pepr.dev" },
  spec: {
    group: "pepr.dev",
    scope: "Namespaced",
    names: { plural: "peprstores", kind: "PeprStore" },
    versions: [
      {
        name: "v1",
        served: true,
        storage: true,
        schema: {
          openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true },
        },
      },
    ],
  },
};

interface Manifest {
  kind: string;
  metadata: { name: string };
  data?: Record<string, string>;
  spec?: object;
  webhooks?: { clientConfig: { service: { port?: number } } }[];
}

async function buildModule(dir: string): Promise<Manifest[]> {
  const modules = resolve(pepr(), "../..");
  symlinkSync(modules, join(dir, "node_modules"));
  const { compilerOptions } = JSON.parse(
    readFileSync(join(modules, "pepr/src/templates/tsconfig.module.json"), "utf8"),
  );
  // Checking the declarations of Pepr's dependencies would take a minute.
  const tsconfig = { compilerOptions: { ...compilerOptions, noCheck: true }, files: ["pepr.ts"] };
  writeFileSync(join(dir, "tsconfig.json"), JSON.stringify(tsconfig));
  writeFileSync(join(dir, "package.json"), JSON.stringify(project));
  writeFileSync(join(dir, "pepr.ts"), source);
  const env = { ...process.env, npm_config_update_notifier: "false" };
  expect(await Bun.spawn([pepr(), "build"], { cwd: dir, env, stdout: "inherit" }).exited).toBe(0);
  const text = readFileSync(join(dir, "dist/pepr-module-shop.yaml"), "utf8");
  return parseAllDocuments(text).map((document) => document.toJS());
}

test.skipIf(lacks("node", "npm", "kubectl"))(
  "a module from pepr build mutates and validates",
  async () => {
    await using resources = new AsyncDisposableStack();
    const dir = mkdtempSync(join(tmpdir(), "kubun-pepr-"));
    resources.defer(() => rmSync(dir, { recursive: true }));
    const manifests = await buildModule(dir);
    const server = resources.use(await startApiServer());
    const port = freePort();
    for (const manifest of manifests) {
      if (manifest.kind === "Service")
        manifest.spec = { type: "ExternalName", externalName: "localhost" };
      for (const { clientConfig } of manifest.webhooks ?? []) clientConfig.service.port = port;
    }
    const list = { apiVersion: "v1", kind: "List", items: [storeDefinition, ...manifests] };
    await server.kubectl(["create", "-f", "-"], { stdin: JSON.stringify(list) });

    const secret = (name: string, key?: string): Buffer => {
      const { data = {} } = manifests.find(({ metadata }) => metadata.name === name)!;
      return Buffer.from(key ? data[key]! : Object.values(data)[0]!, "base64");
    };
    writeFileSync(join(dir, "module.js"), gunzipSync(secret("pepr-shop-module")));
    for (const key of ["tls.crt", "tls.key"])
      writeFileSync(join(dir, key), secret("pepr-shop-tls", key));
    const child = Bun.spawn(["node", "module.js"], {
      cwd: dir,
      stdout: "inherit",
      env: {
        PATH: process.env.PATH,
        KUBECONFIG: server.kubeconfig,
        LOG_LEVEL: "warn",
        PEPR_API_PATH: secret("pepr-shop-api-path").toString(),
        PORT: String(port),
        SSL_CERT_PATH: "tls.crt",
        SSL_KEY_PATH: "tls.key",
      },
    });
    resources.defer(() => child.kill("SIGKILL"));

    const create = (labels: object) =>
      server.call("POST", "/api/v1/namespaces/default/configmaps", {
        metadata: { generateName: "a-", labels },
      });
    await until("the module", async () => (await create({})).code === 201, {
      productDelay: 60_000,
    });
    expect((await create({})).body).toMatchObject({ metadata: { labels: { pepr: "was-here" } } });
    expect((await create({ evil: "yes" })).body).toMatchObject({
      message: expect.stringMatching(/denied the request.*no evil/),
    });
  },
  600_000,
);
