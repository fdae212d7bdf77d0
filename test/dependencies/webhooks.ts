// The HTTPS servers that the API server calls: each kind of webhook, and an aggregated API server.
import { expect } from "bun:test";
import { DEFAULT_VERSION } from "../../src/api/version.ts";
import { type RawRequest, send, types } from "../../src/apiserver/testing/raw-requests.ts";
import { configureApiServer } from "../../src/components/apiserver/configure.ts";
import { issueCertificate } from "../../src/platform/crypto/certificate.ts";
import { startApiServer } from "../../src/testing/api-server.ts";
import type { Fixture, Row } from "./cases.ts";
import { Link } from "./link.ts";

interface Review {
  request: { uid: string; objects: object[]; desiredAPIVersion: string };
}

interface Webhook {
  /** Returns the fields that the webhook adds to the review. */
  respond(review: Review): object;
  /** The API server flags that configure the webhook. */
  flags?(kubeconfig: string, fixture: Fixture): string[];
  /** The API objects that configure the webhook, by path. */
  objects?(clientConfig: { url: string; caBundle: string }): Record<string, object>;
  /**
   * Requests of which the last depends on the webhook. @param name is new each time, to avoid
   * caches
   */
  requests(name: string): RawRequest[];
}

const webhookStarter =
  (webhook: Webhook): Row["start"] =>
  async (fixture) => {
    const link = fixture.use(new Link(0));
    const url = `https://127.0.0.1:${link.address}`;
    /** Serves with a new CA, and a new token for clients that have a kubeconfig. */
    const serve = (): string => {
      const times = {
        notBefore: new Date(Date.now() - 60_000),
        notAfter: new Date(Date.now() + 3_600_000),
      };
      const ca = issueCertificate({ commonName: "ca", isCa: true, ...times });
      const token = crypto.randomUUID();
      const server = Bun.serve({
        hostname: "127.0.0.1",
        port: 0,
        tls: issueCertificate(
          {
            commonName: "webhook",
            hosts: ["127.0.0.1", "webhook.default.svc"],
            usages: ["serverAuth"],
            ...times,
          },
          ca,
        ),
        async fetch(request) {
          if (webhook.flags && request.headers.get("authorization") !== `Bearer ${token}`)
            return new Response(null, { status: 401 });
          const review = JSON.parse((await request.text()) || "{}") as Review;
          return Response.json({ ...review, ...webhook.respond(review) });
        },
      });
      fixture.defer(() => server.stop(true));
      link.target = server.port!;
      fixture.file("ca.crt", ca.cert);
      fixture.file("token", token);
      return btoa(ca.cert);
    };
    const firstCa = serve();
    const kubeconfig = fixture.file("kubeconfig", {
      clusters: [{ name: "a", cluster: { server: url, "certificate-authority": "ca.crt" } }],
      users: [{ name: "a", user: { tokenFile: "token" } }],
    });
    const base = {
      kubernetesVersion: DEFAULT_VERSION,
      serviceAccount: { issuer: "https://kubernetes.default.svc", publicKeysPem: [] },
    };
    const { serviceAccount: _, ...options } = await configureApiServer(
      base,
      webhook.flags?.(kubeconfig, fixture) ?? [],
      expect.unreachable,
    );
    const api = fixture.use(await startApiServer(options));
    const apply = async (caBundle: string): Promise<void> => {
      for (const [path, body] of Object.entries(webhook.objects?.({ url, caBundle }) ?? {})) {
        const { code, text } = await send(api, {
          method: "PATCH",
          path: `${path}?fieldManager=test`,
          type: types.apply,
          body,
        });
        expect(code, text).toBeLessThan(300);
      }
    };
    await apply(firstCa);
    return {
      set: link.set,
      rotate: () => apply(serve()).then(() => link.set("up")),
      async probe() {
        let code = 0;
        for (const request of webhook.requests(`n${crypto.randomUUID()}`))
          ({ code } = await send(api, request));
        return String(code);
      },
    };
  };

const CORE = "/api/v1/namespaces/default";
const create = (path: string, name: string, more?: object): RawRequest => ({
  method: "POST",
  path,
  body: { metadata: { name }, ...more },
});

export const admission = (
  kind: "Mutating" | "Validating",
  failurePolicy: "Fail" | "Ignore",
): Row["start"] =>
  webhookStarter({
    respond: ({ request: { uid } }) => ({ response: { uid, allowed: failurePolicy === "Fail" } }),
    objects: (clientConfig) => ({
      [`/apis/admissionregistration.k8s.io/v1/${kind.toLowerCase()}webhookconfigurations/a`]: {
        apiVersion: "admissionregistration.k8s.io/v1",
        kind: `${kind}WebhookConfiguration`,
        metadata: { name: "a" },
        webhooks: [
          {
            name: "a.example.com",
            clientConfig,
            failurePolicy,
            rules: [
              {
                operations: ["CREATE"],
                apiGroups: [""],
                apiVersions: ["v1"],
                resources: ["secrets"],
              },
            ],
            admissionReviewVersions: ["v1"],
            sideEffects: "None",
          },
        ],
      },
    }),
    requests: (name) => [create(`${CORE}/secrets`, name)],
  });

export const conversion: Row["start"] = webhookStarter({
  respond: ({ request: { uid, objects, desiredAPIVersion: apiVersion } }) => ({
    response: {
      uid,
      result: { status: "Success" },
      convertedObjects: objects.map((object) => ({ ...object, apiVersion })),
    },
  }),
  objects: (clientConfig) => ({
    "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/things.example.com": {
      apiVersion: "apiextensions.k8s.io/v1",
      kind: "CustomResourceDefinition",
      metadata: { name: "things.example.com" },
      spec: {
        group: "example.com",
        scope: "Cluster",
        names: { plural: "things", kind: "Thing" },
        versions: ["v1", "v2"].map((name) => ({
          name,
          served: true,
          storage: name === "v1",
          schema: { openAPIV3Schema: { type: "object" } },
        })),
        conversion: {
          strategy: "Webhook",
          webhook: { clientConfig, conversionReviewVersions: ["v1"] },
        },
      },
    },
  }),
  requests: (name) => [
    create("/apis/example.com/v1/things", name, { apiVersion: "example.com/v1", kind: "Thing" }),
    { method: "GET", path: "/apis/example.com/v2/things" },
  ],
});

export const authentication: Row["start"] = webhookStarter({
  respond: () => ({ status: { authenticated: true, user: { username: "jane" } } }),
  flags: (kubeconfig) => [`authentication-token-webhook-config-file=${kubeconfig}`],
  requests: (name) => [
    { method: "GET", path: "/api", anonymous: true, headers: { authorization: `Bearer ${name}` } },
  ],
});

export const authorization: Row["start"] = webhookStarter({
  respond: () => ({ status: { allowed: true } }),
  flags: (kubeconfig) => [
    "authorization-mode=Node,Webhook,RBAC",
    `authorization-webhook-config-file=${kubeconfig}`,
  ],
  requests: (name) => [
    { method: "GET", path: `${CORE}/secrets`, headers: { "impersonate-user": name } },
  ],
});

export const audit: Row["start"] = webhookStarter({
  respond: () => ({}),
  flags: (kubeconfig, fixture) => [
    `audit-policy-file=${fixture.file("policy", { apiVersion: "audit.k8s.io/v1", kind: "Policy", rules: [{ level: "Metadata" }] })}`,
    `audit-webhook-config-file=${kubeconfig}`,
    "audit-webhook-mode=blocking-strict",
    "audit-webhook-initial-backoff=1ms",
  ],
  requests: () => [{ method: "GET", path: `${CORE}/secrets` }],
});

export const imagePolicy: Row["start"] = webhookStarter({
  respond: () => ({ status: { allowed: true } }),
  flags(kubeConfigFile, fixture) {
    const plugins = [
      { name: "ImagePolicyWebhook", configuration: { imagePolicy: { kubeConfigFile } } },
    ];
    const file = fixture.file("admission", {
      apiVersion: "apiserver.config.k8s.io/v1",
      kind: "AdmissionConfiguration",
      plugins,
    });
    return [
      "enable-admission-plugins=ImagePolicyWebhook",
      "disable-admission-plugins=ServiceAccount",
      `admission-control-config-file=${file}`,
    ];
  },
  requests: (name) => [
    create(`${CORE}/pods`, name, { spec: { containers: [{ name, image: name }] } }),
  ],
});

export const aggregated: Row["start"] = webhookStarter({
  respond: () => ({ kind: "APIResourceList", resources: [] }),
  objects: ({ url, caBundle }) => ({
    [`${CORE}/services/webhook`]: {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: "webhook" },
      spec: { type: "ExternalName", externalName: "127.0.0.1" },
    },
    "/apis/apiregistration.k8s.io/v1/apiservices/v1.example.com": {
      apiVersion: "apiregistration.k8s.io/v1",
      kind: "APIService",
      metadata: { name: "v1.example.com" },
      spec: {
        group: "example.com",
        version: "v1",
        groupPriorityMinimum: 100,
        versionPriority: 100,
        service: { namespace: "default", name: "webhook", port: Number(new URL(url).port) },
        caBundle,
      },
    },
  }),
  requests: () => [{ method: "GET", path: "/apis/example.com/v1/things?timeout=1s" }],
});
