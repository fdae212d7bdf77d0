// Approves CSRs for kubelet client certificates if a SubjectAccessReview allows the requester.
import type * as authorization from "../../api/gen/authorization/v1.ts";
import type * as certificates from "../../api/gen/certificates/v1.ts";
import { builtin, certificateSigningRequests, keyOf, resource } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { parseCsr } from "../../platform/crypto/certificate-request.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import type { Write } from "../framework/write.ts";
import { pemOf, recognizeNodeClient } from "./core.ts";

const subjectAccessReviews = builtin("authorization.k8s.io/v1/SubjectAccessReview");
const GROUP = "certificates.k8s.io";

const messages = {
  selfnodeclient: "Auto approving self kubelet client certificate after SubjectAccessReview.",
  nodeclient: "Auto approving kubelet client certificate after SubjectAccessReview.",
};

/** Grows with the request's age, like upstream's backoff from 200 ms to 1000 s. */
function recheckDelay({ metadata }: certificates.CertificateSigningRequest, now: number): number {
  const age = now - Date.parse(metadata.creationTimestamp!);
  return Math.min(Math.max(age, 200), 1_000_000);
}

export function certificateApprovingController(
  ctx: ControllerContext,
  workers: number,
): Controller {
  const sink = ctx.events("certificate-controller");
  const requests = ctx.informers.for(certificateSigningRequests);

  const authorize = async (
    { spec }: certificates.CertificateSigningRequest,
    subresource: string,
  ): Promise<boolean> => {
    const { username: user = "", uid, groups, extra } = spec;
    const resourceAttributes = {
      group: GROUP,
      resource: "certificatesigningrequests",
      verb: "create",
      subresource,
      version: "*",
    };
    const review = {
      metadata: {},
      spec: { user, uid, groups, extra, resourceAttributes },
    } as authorization.SubjectAccessReview;
    return (
      (await resource(ctx.transport, subjectAccessReviews).create(review)).status?.allowed ?? false
    );
  };

  const isPending = ({ spec, status }: certificates.CertificateSigningRequest) =>
    spec.signerName === "kubernetes.io/kube-apiserver-client-kubelet" &&
    !status?.certificate &&
    !status?.conditions?.some(({ type }) => type === "Approved" || type === "Denied");

  const queue = new WorkQueue(
    "certificate",
    async (name) => {
      const request = requests.lister.get(name);
      if (!request || !isPending(request)) return;
      const permission = recognizeNodeClient(request, parseCsr(pemOf(request)));
      if (!permission) return;
      // The nodeclient permission includes selfnodeclient.
      for (const subresource of new Set([permission, "nodeclient" as const])) {
        if (!(await authorize(request, subresource))) continue;
        const approved = {
          type: "Approved",
          status: "True",
          reason: "AutoApproved",
          message: messages[subresource],
        };
        const conditions = [...(request.status?.conditions ?? []), approved];
        const object = { ...request, status: { ...request.status, conditions } };
        const write: Write = {
          op: "update",
          collection: certificateSigningRequests,
          object,
          subresource: "approval",
        };
        await execute(ctx.transport, sink, write);
        return;
      }
      // A binding may follow. Until then the request waits for a person, which is no error.
      return { requeueAfter: recheckDelay(request, ctx.clock.now()) };
    },
    queueOptions(ctx, workers),
  );
  const enqueue = (request: certificates.CertificateSigningRequest) => {
    if (isPending(request)) queue.add(keyOf(request));
  };
  requests.on({ add: enqueue, update: (_, request) => enqueue(request) });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
