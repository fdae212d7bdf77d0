// @integration
import { afterEach, beforeEach, expect, test } from "bun:test";
import { BOOTSTRAP_PREFIX, BOOTSTRAP_TOKEN } from "../../api/rules/bootstrap-tokens.ts";
import { settingsConfigMap } from "../../api/rules/node-join.ts";
import { HttpTransport } from "../../client/http.ts";
import { builtin, configMaps, nodes, resource, secrets } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { startApiServer, type TestApiServer } from "../../testing/api-server.ts";
import { eventually } from "../../testing/until.ts";
import { publishClusterInfo } from "../credentials/tokens/published.ts";
import { allBootstrapTokens, createToken } from "../credentials/tokens/secrets.ts";
import { type ApiCaller, dryRunRotation, usesServiceAccounts } from "./dry-run.ts";
import { generateKeys } from "./keys.ts";
import { remainingCredentials, revokeJoinTokens } from "./objects.ts";

const spec = { podCidr: "10.244.0.0/16", serviceCidr: "10.96.0.0/16", clusterDomain: "local" };
const rules = [{ operations: ["*"], apiGroups: ["*"], apiVersions: ["*"], resources: ["*"] }];
const kubeadmToken = {
  metadata: { name: `${BOOTSTRAP_PREFIX}abcdef` },
  type: BOOTSTRAP_TOKEN,
  stringData: {
    "token-id": "abcdef",
    "token-secret": "0123456789abcdef",
    "usage-bootstrap-authentication": "true",
  },
};

let server: TestApiServer;
let admin: ApiTransport;

beforeEach(async () => {
  server = await startApiServer({ bootstrapTokens: true });
  admin = server.api.transport({ name: "admin", groups: ["system:masters"] });
  await resource(admin, configMaps, "kube-system").create({ metadata: settingsConfigMap });
  await resource(admin, configMaps, "default").create({ metadata: { name: "kube-root-ca.crt" } });
  await resource(admin, secrets, "kube-system").create(kubeadmToken);
  await resource(admin, secrets, "default").create({ metadata: { name: "password" } });
  await resource(admin, secrets, "default").create({
    metadata: { name: "legacy", annotations: { "kubernetes.io/service-account.name": "default" } },
    type: "kubernetes.io/service-account-token",
    stringData: { token: "old" },
  });
  await resource(admin, nodes).create({ metadata: { name: "worker" }, spec: {} });
  await createToken(admin, { ttl: 0, nodeName: "worker", isLocal: true });
  await publishClusterInfo(admin, server.server, server.ca);
});
afterEach(() => server[Symbol.asyncDispose]());

function dryRun(withServiceAccounts = false): Promise<void> {
  const pair = server.pki.leaf({
    name: "rotator",
    commonName: "admin",
    organizations: ["system:masters"],
  });
  const call: ApiCaller = (work, impersonate) =>
    work(new HttpTransport({ server: server.server, ca: server.ca, ...pair, impersonate }));
  return dryRunRotation(
    call,
    {
      keys: generateKeys(server.pki),
      rewritesSecrets: true,
      workers: ["worker"],
      usesServiceAccounts: withServiceAccounts,
    },
    "'kubun rotate --keep-external'",
  );
}

const expectRefusal = (text: string): Promise<void> =>
  eventually(async () => expect(await dryRun().catch(String)).toContain(text));

test("a bootstrap token that kubun did not create is revoked too", async () => {
  const holder = new HttpTransport({
    server: server.server,
    ca: server.ca,
    token: "abcdef.0123456789abcdef",
  });
  await holder.raw("/api");
  await revokeJoinTokens(admin);
  expect(await allBootstrapTokens(admin)).toEqual([]);
  await eventually(async () =>
    expect(await holder.raw("/api").catch((error: unknown) => error)).toMatchObject({ code: 401 }),
  );
});

test("a token that was created again, and those of other authenticators, are named", async () => {
  const earlier = await allBootstrapTokens(admin);
  await revokeJoinTokens(admin);
  await createToken(admin, { ttl: 0, isLocal: true });
  expect(await remainingCredentials(admin, spec, earlier)).toEqual([]);
  await resource(admin, secrets, "kube-system").create(kubeadmToken);
  expect(
    await remainingCredentials(
      admin,
      { ...spec, apiServerArgs: ["authentication-config=a.yaml"] },
      earlier,
    ),
  ).toEqual([
    expect.stringContaining("bootstrap token abcdef"),
    expect.stringContaining("authentication-config=a.yaml"),
  ]);
});

test("the dry run stores nothing", async () => {
  const { items } = await admin.list(secrets);
  await dryRun();
  expect((await admin.list(secrets)).items).toEqual(items);
  expect(await admin.get({ ...configMaps, ...settingsConfigMap })).not.toHaveProperty("data");
});

test.each([
  ["update secrets/password in the namespace default", "object.metadata.name == 'password'"],
  ["update secrets/legacy", "object.metadata.name == 'legacy' && !has(object.data)"],
  ["delete secrets/bootstrap-token-", "request.operation == 'DELETE'"],
  ["create secrets in the namespace kube-system", "request.operation == 'CREATE'"],
  ["update configmaps/cluster-info", "object.metadata.name == 'cluster-info'"],
  [
    "update configmaps/kube-root-ca.crt",
    "request.userInfo.username == 'system:kube-controller-manager'",
  ],
  ["update nodes/worker", "request.kind.kind == 'Node'"],
  ["create certificatesigningrequests", "request.userInfo.username == 'system:node:worker'"],
])("the dry run finds a ValidatingAdmissionPolicy that forbids to %s", async (write, isDenied) => {
  await deny(isDenied);
  await expectRefusal(`a rotation has to ${write}`);
});

test.each([true, false])(
  "with use-service-account-credentials=%p, the dry run acts as the user who publishes the CA",
  async (withServiceAccounts) => {
    const user = withServiceAccounts
      ? "system:serviceaccount:kube-system:root-ca-cert-publisher"
      : "system:kube-controller-manager";
    await deny(`request.name == 'kube-root-ca.crt' && request.userInfo.username == '${user}'`);
    await eventually(async () =>
      expect(await dryRun(withServiceAccounts).catch(String)).toMatch(
        /update configmaps\/kube-root-ca.crt.*run 'kubun rotate --keep-external' again/s,
      ),
    );
    await dryRun(!withServiceAccounts);
  },
);

test.each([
  [[], false, false],
  [[], true, true],
  [["use-service-account-credentials=true"], false, true],
  [["use-service-account-credentials"], false, true],
  [["use-service-account-credentials=false"], true, false],
])(
  "the arguments %j and the default %p use service accounts: %p",
  async (args, byDefault, uses) => {
    expect(await usesServiceAccounts({ controllerManagerArgs: args }, byDefault)).toBe(uses);
  },
);

async function deny(isDenied: string): Promise<void> {
  await admin.create(builtin("admissionregistration.k8s.io/v1/ValidatingAdmissionPolicy"), {
    metadata: { name: "deny" },
    spec: {
      failurePolicy: "Ignore",
      matchConstraints: { resourceRules: rules },
      validations: [{ expression: `!(${isDenied})` }],
    },
  });
  await admin.create(builtin("admissionregistration.k8s.io/v1/ValidatingAdmissionPolicyBinding"), {
    metadata: { name: "deny" },
    spec: { policyName: "deny", validationActions: ["Deny"] },
  });
}

test("the dry run finds a webhook that is down", async () => {
  const clientConfig = { service: { namespace: "default", name: "absent" } };
  await admin.create(builtin("admissionregistration.k8s.io/v1/ValidatingWebhookConfiguration"), {
    metadata: { name: "down" },
    webhooks: [
      {
        name: "down.example.com",
        clientConfig,
        rules,
        admissionReviewVersions: ["v1"],
        sideEffects: "None",
      },
    ],
  });
  await expectRefusal("No key was changed");
});

test("the dry run finds a ResourceQuota without room for a node's new token", async () => {
  const quotas = { ...builtin("v1/ResourceQuota"), namespace: "kube-system" };
  const hard = { secrets: "0" };
  await admin.create(quotas, { metadata: { name: "none" }, spec: { hard } });
  await admin.patch({ ...quotas, name: "none", subresource: "status" }, "merge", {
    status: { hard, used: { secrets: "2" } },
  });
  await expectRefusal("exceeded quota");
});
