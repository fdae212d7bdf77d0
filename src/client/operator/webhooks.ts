// Makes an operator's functions the webhooks of its installation.
import type { KubeObject } from "../../api/object.ts";
import { environmentVariable } from "../../platform/process-info.ts";
import { warnOnce } from "../check-arguments.ts";
import type { Client } from "../client.ts";
import { versionsOf } from "../custom-resource.ts";
import { EventRecorder } from "../events.ts";
import type { Installation, Webhook } from "../installation.ts";
import { isPlain, type Operator } from "./definition.ts";
import {
  hooksOf,
  INSTALLATION_VARIABLE,
  isInWritePath,
  MOUNTED_VARIABLE,
  pathOf,
} from "./layout.ts";

let ofPod: Installation | undefined;

/**
 * The installation of `cluster.install`, or of the pod that this runs in.
 * @throws TypeError if the client's name is not that of the manifests
 */
export function installationOf(client: Client): Installation | undefined {
  const [namespace, name] = environmentVariable(INSTALLATION_VARIABLE)?.split("/") ?? [];
  const hasMountedCertificate = environmentVariable(MOUNTED_VARIABLE) !== undefined;
  if (namespace && name)
    ofPod ??= { namespace, name, isInProcess: false, hasMountedCertificate, webhooks: new Set() };
  const installation = client.installation ?? ofPod;
  if (!installation) return undefined;
  if (installation.name === client.name) return installation;
  throw new TypeError(
    `operate: the client is ${client.name}, but the manifests are for ${installation.name}: give Client.connect and manifestsOf the same name`,
  );
}

/**
 * Registers the webhooks at once, so that a test can write an object without waiting for them.
 * @param measure wraps each call
 */
export function addWebhooks(
  client: Client,
  installation: Installation | undefined,
  operator: Operator<KubeObject>,
  measure: (path: string, answer: () => ReturnType<Webhook>) => ReturnType<Webhook>,
): Disposable | undefined {
  const hooks = hooksOf(operator);
  if (hooks.length === 0) return undefined;
  if (!installation) {
    // A class can have a method `validate` for its own use.
    if (isPlain(operator) && isInWritePath(operator))
      warnOnce(
        `operate: this copy does not serve the webhooks of ${operator.of.kind}: they run in the Deployment of manifestsOf, or with the client of cluster.install`,
      );
    return undefined;
  }
  const { name: component, transport, environment } = client;
  const events = new EventRecorder(transport, { component, clock: environment.clock });
  const versions = versionsOf(operator.of).map(({ name }) => name);
  const added = hooks.map((hook) => {
    const path = pathOf(operator, hook);
    const answer: Webhook = async (review) => {
      if (hook === "convert") {
        const { answerConversion } = await import("./conversion-webhook.ts");
        return await measure(path, async () => answerConversion(operator.of, review, events));
      }
      const { admissionWebhook } = await import("./admission.ts");
      return await measure(path, () => admissionWebhook(client, operator, hook)(review));
    };
    return { path, versions, answer };
  });
  for (const webhook of added) installation.webhooks.add(webhook);
  return {
    [Symbol.dispose]() {
      for (const webhook of added) installation.webhooks.delete(webhook);
      void events.stop();
    },
  };
}
