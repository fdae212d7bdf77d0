// Answers approved requests to the signers of kubernetes.io with certificates.
import type * as certificates from "../../api/gen/certificates/v1.ts";
import { certificateSigningRequests, keyOf } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { readRequest, signRequest } from "../../platform/crypto/certificate-request.ts";
import { type Controller, type ControllerContext, execute, queueOptions } from "../framework/context.ts";
import type { ManagerSettings } from "../framework/settings.ts";
import { updateStatus } from "../framework/write.ts";
import { grant, hasCondition, isSigner, pemOf, signers } from "./core.ts";

/** @param longest milliseconds that a certificate may last */
export function certificateSigningController(
  ctx: ControllerContext,
  authorityOf: NonNullable<ManagerSettings["authorityOf"]>,
  longest: number,
  workers: number,
): Controller {
  const sink = ctx.events("certificate-controller");
  const requests = ctx.informers.for(certificateSigningRequests);
  const waits = (request: certificates.CertificateSigningRequest) =>
    hasCondition(request, "Approved") && !hasCondition(request, "Failed") && !request.status?.certificate;

  const queue = new WorkQueue(
    "certificate",
    async (name) => {
      const request = requests.lister.get(name);
      if (!request || !waits(request)) return;
      const { signerName: signer } = request.spec;
      if (!isSigner(signer)) return;
      const authority = authorityOf(signer);
      if (!authority) return;
      const [pem, { usages = [] }] = [pemOf(request), request.spec];
      const fault = signers[signer](readRequest(pem), usages);
      const status = { ...request.status };
      if (fault) {
        const failed = { type: "Failed", status: "True", reason: "SignerValidationFailure", message: fault };
        status.conditions = [...(status.conditions ?? []), failed];
      } else {
        const certificate = signRequest(pem, grant(request.spec, longest, ctx.clock.now()), authority);
        status.certificate = Buffer.from(certificate).toString("base64");
      }
      await execute(ctx.transport, sink, updateStatus(certificateSigningRequests, { ...request, status }));
    },
    queueOptions(ctx, workers),
  );
  const look = (request: certificates.CertificateSigningRequest) => {
    if (waits(request)) queue.add(keyOf(request));
  };
  requests.on({ add: look, update: (_, request) => look(request) });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
