// Approves what new kubelets ask for, where whoever asks has the right to it.
import type * as authorization from "../../api/gen/authorization/v1.ts";
import type * as certificates from "../../api/gen/certificates/v1.ts";
import { builtin, certificateSigningRequests, keyOf, resource } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { readRequest } from "../../platform/crypto/certificate-request.ts";
import { type Controller, type ControllerContext, execute, queueOptions } from "../framework/context.ts";
import type { Write } from "../framework/write.ts";
import { nodeClient, pemOf } from "./core.ts";

const subjectAccessReviews = builtin("authorization.k8s.io/v1/SubjectAccessReview");
const GROUP = "certificates.k8s.io";

const messages = {
  selfnodeclient: "Auto approving self kubelet client certificate after SubjectAccessReview.",
  nodeclient: "Auto approving kubelet client certificate after SubjectAccessReview.",
};

export function certificateApprovingController(ctx: ControllerContext, workers: number): Controller {
  const sink = ctx.events("certificate-controller");
  const requests = ctx.informers.for(certificateSigningRequests);

  const may = async ({ spec }: certificates.CertificateSigningRequest, subresource: string): Promise<boolean> => {
    const { username: user = "", uid, groups, extra } = spec;
    const resourceAttributes = { group: GROUP, resource: "certificatesigningrequests", verb: "create", subresource, version: "*" };
    const review = { metadata: {}, spec: { user, uid, groups, extra, resourceAttributes } } as authorization.SubjectAccessReview;
    return (await resource(ctx.transport, subjectAccessReviews).create(review)).status?.allowed ?? false;
  };

  const undecided = ({ spec, status }: certificates.CertificateSigningRequest) =>
    spec.signerName === "kubernetes.io/kube-apiserver-client-kubelet" &&
    !status?.certificate &&
    !status?.conditions?.some(({ type }) => type === "Approved" || type === "Denied");

  const queue = new WorkQueue(
    "certificate",
    async (name) => {
      const request = requests.lister.get(name);
      if (!request || !undecided(request)) return;
      const right = nodeClient(request, readRequest(pemOf(request)));
      if (!right) return;
      // Who may ask for any node may ask for his own.
      for (const subresource of new Set([right, "nodeclient" as const])) {
        if (!(await may(request, subresource))) continue;
        const approved = { type: "Approved", status: "True", reason: "AutoApproved", message: messages[subresource] };
        const conditions = [...(request.status?.conditions ?? []), approved];
        const object = { ...request, status: { ...request.status, conditions } };
        const write: Write = { op: "update", of: certificateSigningRequests, object, subresource: "approval" };
        await execute(ctx.transport, sink, write);
        return;
      }
    },
    queueOptions(ctx, workers),
  );
  const look = (request: certificates.CertificateSigningRequest) => {
    if (undecided(request)) queue.add(keyOf(request));
  };
  requests.on({ add: look, update: (_, request) => look(request) });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
