// Issues certificates for approved CSRs of the kubernetes.io signers.
import type * as certificates from "../../api/gen/certificates/v1.ts";
import { certificateSigningRequests, keyOf } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { Buffer } from "../../platform/buffer.ts";
import { parseCsr, signCsr } from "../../platform/crypto/certificate-request.ts";
import { realClock } from "../../platform/time/clock.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import type { ManagerSettings } from "../framework/settings.ts";
import { updateStatus } from "../framework/write.ts";
import { hasCondition, isSigner, pemOf, signerValidators, signingPolicy } from "./core.ts";

/** @param maxDuration The longest validity of a certificate, in milliseconds. */
export function certificateSigningController(
  ctx: ControllerContext,
  signingCaOf: NonNullable<ManagerSettings["signingCaOf"]>,
  maxDuration: number,
  workers: number,
): Controller {
  const sink = ctx.events("certificate-controller");
  const requests = ctx.informers.for(certificateSigningRequests);
  const needsSigning = (request: certificates.CertificateSigningRequest) =>
    hasCondition(request, "Approved") &&
    !hasCondition(request, "Failed") &&
    !request.status?.certificate;

  const queue = new WorkQueue(
    "certificate",
    async (name) => {
      const request = requests.lister.get(name);
      if (!request || !needsSigning(request)) return;
      const { signerName: signer } = request.spec;
      if (!isSigner(signer)) return;
      const ca = signingCaOf(signer);
      if (!ca) return;
      const [pem, { usages = [] }] = [pemOf(request), request.spec];
      const invalid = signerValidators[signer](parseCsr(pem), usages);
      const status = { ...request.status };
      if (invalid) {
        const failed = {
          type: "Failed",
          status: "True",
          reason: "SignerValidationFailure",
          message: invalid,
        };
        status.conditions = [...(status.conditions ?? []), failed];
      } else {
        // Peers verify a certificate by the machine's time, even if a test advances `ctx.clock`.
        const certificate = signCsr(
          pem,
          signingPolicy(request.spec, maxDuration, realClock.now()),
          ca,
        );
        status.certificate = Buffer.from(certificate).toString("base64");
      }
      await execute(
        ctx.transport,
        sink,
        updateStatus(certificateSigningRequests, { ...request, status }),
      );
    },
    queueOptions(ctx, workers),
  );
  const enqueue = (request: certificates.CertificateSigningRequest) => {
    if (needsSigning(request)) queue.add(keyOf(request));
  };
  requests.on({ add: enqueue, update: (_, request) => enqueue(request) });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
