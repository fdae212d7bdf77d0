// A kubelet may request certificates only for its own pods, from the signers that those pods name.
import type * as certificates from "../../../api/gen/certificates/v1.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import { isMirrorPod } from "../../../api/rules/pods.ts";
import { forbiddenError, mustGet, type NodeRequest } from "./rule.ts";

const quote = JSON.stringify;

export async function admitPodCertificateRequest(nodeRequest: NodeRequest): Promise<void> {
  const { node, request, source } = nodeRequest;
  const refuse = (why: string) => forbiddenError(nodeRequest, why);
  if (request.operation !== "create")
    throw refuse(`unexpected operation ${request.operation.toUpperCase()}`);
  const { spec, metadata } = request.object as unknown as certificates.PodCertificateRequest;
  const { namespace = "" } = metadata;
  if (spec?.nodeName !== node)
    throw refuse(
      `PodCertificateRequest.Spec.NodeName=${quote(spec?.nodeName ?? "")}, which is not the requesting node ${quote(node)}`,
    );
  const title = quote(`${namespace}/${spec.podName}`);
  const mismatch = (why: string) => refuse(`PodCertificateRequest for pod ${title} ${why}`);

  const nodeUid = (await mustGet<core.Node>(source, "nodes", undefined, node)).metadata.uid;
  if (spec.nodeUID !== nodeUid)
    throw mismatch(
      `names node UID ${quote(spec.nodeUID)}, inconsistent with the running node (${quote(nodeUid)})`,
    );

  const pod = await mustGet<core.Pod>(source, "pods", namespace, spec.podName);
  if (spec.podUID !== pod.metadata.uid)
    throw mismatch(
      `contains pod UID (${quote(spec.podUID)}) which differs from running pod ${quote(pod.metadata.uid)}`,
    );
  if (pod.spec.nodeName !== node)
    throw refuse(
      `pod ${title} is not running on node ${quote(node)} named in the PodCertificateRequest`,
    );
  if (isMirrorPod(pod)) throw refuse(`pod ${title} is a mirror pod`);

  const { serviceAccountName: name } = spec;
  if (name !== pod.spec.serviceAccountName)
    throw mismatch(
      `contains serviceAccountName (${quote(name)}) that differs from running pod (${quote(pod.spec.serviceAccountName ?? "")})`,
    );
  const accountUid = (
    await mustGet<core.ServiceAccount>(source, "serviceaccounts", namespace, name)
  ).metadata.uid;
  if (spec.serviceAccountUID !== accountUid)
    throw mismatch(
      `names service account UID ${quote(spec.serviceAccountUID)}, which differs from the running service account (${quote(accountUid)})`,
    );

  const { signerName = "" } = spec;
  if (
    pod.spec.volumes?.some((v) =>
      v.projected?.sources?.some((s) => s.podCertificate?.signerName === signerName),
    )
  )
    return;
  // An administrator can authorize more signers. The authorization check uses the signer name as
  // its `resource` attribute.
  const resource = {
    group: request.kind.group,
    version: "v1",
    resource: signerName.replaceAll("/", ":"),
    namespace,
    name,
  };
  if (
    await source.allowed({
      user: request.context.user,
      verb: "request-serviceaccounts-podcertificate-signer",
      path: "",
      resource,
    })
  )
    return;
  throw refuse(
    `pod ${title} does not mount a podCertificate projected volume for signer ${quote(signerName)}`,
  );
}
