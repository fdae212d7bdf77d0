import { SCOPE } from "../scenario.ts";
import { LONG_AGO, podSpec } from "./objects.ts";
import type { Script } from "./script.ts";
import type { Suite } from "./suite.ts";
import type { View } from "./view.ts";

const ACCOUNTS = "serviceaccount-controller";
const TOKENS = "serviceaccount-token-controller";
const ROOT_CA = "root-ca-certificate-publisher-controller";
const AGGREGATION = "clusterrole-aggregation-controller";
const BOOTSTRAP_SIGNER = "bootstrap-signer-controller";
const TOKEN_CLEANER = "token-cleaner-controller";
const LEGACY_CLEANER = "legacy-serviceaccount-token-cleaner-controller";
const ACCOUNT = "v1/ServiceAccount";
const SECRET = "v1/Secret";
const MAP = "v1/ConfigMap";
const ROLE = "rbac.authorization.k8s.io/v1/ClusterRole";
const CA = "kube-root-ca.crt";

const tokenOf = (account: string, metadata: object = {}, annotations: object = {}): object => ({
  type: "kubernetes.io/service-account-token",
  metadata: {
    ...metadata,
    annotations: { "kubernetes.io/service-account.name": account, ...annotations },
  },
});

const hasCa = (view: View): boolean =>
  view.all(MAP).every(({ data }) => data?.["ca.crt"]?.startsWith("-----")) &&
  view.all(MAP).length > 0;

const readerOf = (resource: string): object => ({
  apiGroups: [""],
  resources: [resource],
  verbs: ["get"],
});
const rules = (count: number) => (view: View) =>
  (view.get(ROLE, SCOPE)?.rules ?? []).length === count;

export const accounts: Suite = {
  name: "accounts",
  controllers: [ACCOUNTS, TOKENS, ROOT_CA, AGGREGATION],
  kinds: [ACCOUNT, SECRET, MAP, ROLE],
  scripts: {
    async "the default objects are deleted while writes fail"(t) {
      await t.compare("they exist", (view) => hasCa(view) && view.get(ACCOUNT, "default"));
      const failures = [ACCOUNTS, ROOT_CA].map((controller) => t.fail(controller, {}));
      await t.delete(ACCOUNT, "default");
      await t.delete(MAP, CA);
      for (const failure of failures) await failure.end();
      await t.compare("they are back", (view) => hasCa(view) && view.get(ACCOUNT, "default"));
    },
    async "the root CA is edited"(t) {
      await t.until("it exists", hasCa);
      await t.patch(MAP, CA, { data: { "ca.crt": "other", more: "" } });
      await t.compare("its data is back", hasCa);
      await t.patch(MAP, CA, { metadata: { annotations: null } });
      await t.compare("its description is back", (view) => view.get(MAP, CA)?.metadata.annotations);
    },
    async "a restore creates the root CA of another cluster first"(t) {
      await t.until("it exists", hasCa);
      const slow = t.fail(ROOT_CA, { type: "latency", code: 0, delayMs: 600_000, times: 1 });
      await t.delete(MAP, CA);
      await slow.hit();
      await t.create(MAP, CA, { data: { "ca.crt": "other" } });
      await slow.end();
      await t.compare("it is replaced", hasCa);
    },
    async "tokens follow their account"(t) {
      const failure = t.fail(TOKENS, { resources: ["secrets"], times: 2 });
      await t.create(ACCOUNT, "app", {});
      await t.create(SECRET, "token", tokenOf("app"));
      await t.create(SECRET, "given", { ...tokenOf("app"), data: { token: btoa("mine") } });
      await t.create(SECRET, "of-nobody", tokenOf("nobody"));
      const uid = { "kubernetes.io/service-account.uid": "earlier" };
      await t.create(SECRET, "of-an-earlier", tokenOf("app", {}, uid));
      await failure.end();
      await t.compare("they are filled", (view) => view.get(SECRET, "token")?.data?.token);
      await t.delete(ACCOUNT, "app");
      await t.compare("they are deleted", (view) => view.all(SECRET).length === 0);
    },
    async "a listed token is deleted"(t) {
      for (const name of ["app", "other"])
        await t.create(ACCOUNT, name, { secrets: [{ name: "token" }, { name: "kept" }] });
      await t.create(SECRET, "token", tokenOf("app"));
      await t.compare("it is filled", (view) => view.get(SECRET, "token")?.data?.token);
      await t.delete(SECRET, "token");
      await t.compare("its account forgets it", (view) => !view.get(ACCOUNT, "app")?.secrets?.[1]);
    },
    async "roles are aggregated"(t) {
      const metadata = { labels: { of: SCOPE } };
      const failure = t.fail(AGGREGATION, { names: [SCOPE] });
      await t.create(ROLE, `${SCOPE}-b`, { metadata, rules: ["pods", "nodes"].map(readerOf) });
      await t.create(ROLE, `${SCOPE}-a`, { metadata, rules: ["nodes", "secrets"].map(readerOf) });
      await t.create(ROLE, SCOPE, {
        metadata,
        aggregationRule: { clusterRoleSelectors: [{ matchLabels: metadata.labels }] },
      });
      await failure.end();
      await t.compare("it has their rules", rules(3));
      await t.patch(ROLE, `${SCOPE}-a`, { metadata: { labels: null } });
      await t.compare("it loses some", rules(2));
      await t.delete(ROLE, `${SCOPE}-b`);
      await t.compare("it loses all", rules(0));
    },
  },
};

const addBootstrapToken = (t: Script, id: string, fields: object = {}): Promise<void> =>
  t.create(SECRET, `kube-system/bootstrap-token-${id}`, {
    metadata: { labels: { scope: SCOPE } },
    type: "bootstrap.kubernetes.io/token",
    stringData: {
      "token-id": id,
      "token-secret": "0123456789abcdef",
      "usage-bootstrap-signing": "true",
      ...fields,
    },
  });

const signedBy = (id: string) => (view: View) =>
  view.get(MAP, "cluster-info")?.data?.[`jws-kubeconfig-${id}`];

export const bootstrapTokens: Suite = {
  name: "bootstrap tokens",
  controllers: [BOOTSTRAP_SIGNER, TOKEN_CLEANER],
  kinds: [SECRET, MAP],
  scripts: {
    async "tokens sign cluster-info until they expire"(t) {
      const failure = t.fail(BOOTSTRAP_SIGNER, { names: ["cluster-info"], times: 1 });
      await t.create(MAP, "kube-public/cluster-info", {
        metadata: { labels: { scope: SCOPE } },
        data: { kubeconfig: "config", "jws-kubeconfig-former": "stale" },
      });
      await failure.end();
      await addBootstrapToken(t, "unused", { "usage-bootstrap-signing": "false" });
      await addBootstrapToken(t, "misfit", { "token-id": "others" });
      await addBootstrapToken(t, "toolongid");
      await addBootstrapToken(t, "nodate", { expiration: "2999-01-01" });
      await addBootstrapToken(t, "passed", { expiration: LONG_AGO });
      await addBootstrapToken(t, "signer", { expiration: "2999-01-01T00:00:00+01:00" });
      await t.compare("it is signed", signedBy("signer"));
      const deletion = t.fail(TOKEN_CLEANER, { names: ["bootstrap-token-signer"], times: 1 });
      const path = "kube-system/bootstrap-token-signer";
      await t.patch(SECRET, path, { stringData: { expiration: LONG_AGO } });
      await deletion.end();
      // Upstream does not retry by itself.
      await Promise.allSettled([t.patch(SECRET, path, { metadata: { labels: { again: "" } } })]);
      await t.compare("it has expired", (view) => !view.get(SECRET, "bootstrap-token-signer"));
    },
  },
};

export const legacyTokens: Suite = {
  name: "legacy tokens",
  controllers: [LEGACY_CLEANER],
  kinds: [SECRET],
  flags: ["--legacy-service-account-token-clean-up-period=1s"],
  isSequential: true,
  scripts: {
    async "unused legacy tokens are invalidated and deleted"(t) {
      const invalid = { "kubernetes.io/legacy-token-invalid-since": "2020-01-01" };
      const labelsByName = {
        "a-protected": invalid,
        invalid,
        unused: {},
        "used-long-ago": { "kubernetes.io/legacy-token-last-used": "2020-01-01" },
        used: { "kubernetes.io/legacy-token-last-used": "2999-01-01" },
        "no-date": { "kubernetes.io/legacy-token-last-used": "2020-02-30" },
        mounted: invalid,
        pulling: invalid,
      };
      const secrets = Object.keys(labelsByName).map((name) => ({ name }));
      await t.create(ACCOUNT, "app", { secrets });
      for (const [name, labels] of Object.entries({ ...labelsByName, unlisted: invalid }))
        await t.create(SECRET, name, tokenOf("app", { labels }));
      await t.create("v1/Pod", "web", {
        spec: podSpec({
          imagePullSecrets: [{ name: "pulling" }],
          volumes: [{ name: "v", secret: { secretName: "mounted" } }],
        }),
      });
      await t.compare("they are older than the period", (view) => view.get(SECRET, "invalid"));
      const failure = t.fail(LEGACY_CLEANER, { names: ["a-protected"] });
      await t.restartManagers(() =>
        t.patch(MAP, "kube-system/kube-apiserver-legacy-service-account-token-tracking", {
          data: { since: "2020-01-01" },
        }),
      );
      await failure.hit();
      await t.compare("the others are cleaned", (view) => !view.get(SECRET, "invalid"));
    },
  },
};
