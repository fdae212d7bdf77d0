// Applies an operator's manifests to a cluster whose test runs the operator itself.
import type { Client } from "../client/client.ts";
import { answerWebhook, type Installation } from "../client/installation.ts";
import { applyManifests } from "../client/manifests.ts";
import type { OperatorManifests } from "../client/mod.ts";
import { serviceNameOf } from "../client/operator/layout.ts";
// `operate` imports these on demand. A test's clock would not wait for them to load.
import "../client/operator/admission.ts";
import "../client/operator/controller.ts";
import "../client/operator/conversion-webhook.ts";
import "../client/operator/shared-election.ts";
import type { BaseBackend } from "./backend.ts";

/** Creates the namespaces too. The Deployment is only validated, so that no pod stands for it. */
export async function install(
  { transport, name: fieldManager }: Client,
  backend: BaseBackend,
  manifests: OperatorManifests,
): Promise<Installation> {
  const items = Array.isArray(manifests?.items) ? manifests.items : [];
  const deployment = items.find(({ kind }) => kind === "Deployment");
  const { name, namespace } = deployment?.metadata ?? {};
  if (!name || !namespace) throw new TypeError("install: pass the result of manifestsOf");
  const installation: Installation = {
    name,
    namespace,
    isInProcess: true,
    hasMountedCertificate: false,
    webhooks: new Set(),
  };
  // First, because a cluster with real nodes refuses it.
  await backend.serveWebhooks(`${namespace}/${serviceNameOf(installation)}`, (path, body) =>
    answerWebhook(installation, path, body),
  );
  const namespaces = [...new Set(items.flatMap(({ metadata }) => metadata.namespace ?? []))].map(
    (each) => ({ apiVersion: "v1", kind: "Namespace", metadata: { name: each } }),
  );
  // A manager of its own leaves the labels that the test has applied.
  await applyManifests(transport, namespaces, { fieldManager: `${fieldManager}-install` });
  const others = items.filter((item) => item !== deployment);
  await applyManifests(transport, others, { fieldManager });
  await applyManifests(transport, deployment!, { fieldManager, dryRun: true });
  return installation;
}
