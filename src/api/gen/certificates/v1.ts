// Generated from proto/ by scripts/generate.ts. Do not edit.
import type * as coreV1 from "../core/v1.ts";
import type * as metaV1 from "../meta/v1.ts";

export type RequestConditionType = "Approved" | "Denied" | "Failed" | (string & {});

export type KeyUsage = "signing" | "digital signature" | "content commitment" | "key encipherment" | "key agreement" | "data encipherment" | "cert sign" | "crl sign" | "encipher only" | "decipher only" | "any" | "server auth" | "client auth" | "code signing" | "email protection" | "s/mime" | "ipsec end system" | "ipsec tunnel" | "ipsec user" | "timestamping" | "ocsp signing" | "microsoft sgc" | "netscape sgc";

/** Asks a signer for an X.509 certificate, which it issues once the request is approved. */
export interface CertificateSigningRequest {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The request, which cannot be changed. */
  spec: CertificateSigningRequestSpec;
  /** The decision and the certificate. */
  status?: CertificateSigningRequestStatus;
}

/** What is requested, and by whom. */
export interface CertificateSigningRequestSpec {
  /** A PKCS #10 request in PEM, base64-encoded. */
  request: string;
  /** Who should sign, such as kubernetes.io/kube-apiserver-client or kubernetes.io/kubelet-serving. */
  signerName: string;
  /** The requested lifetime, at least 600. The signer may choose another. */
  expirationSeconds?: number;
  /** Key usages, such as "digital signature" and "client auth". Allowed values: any, cert sign, client auth, code signing, content commitment, crl sign, data encipherment, decipher only, digital signature, email protection, encipher only, ipsec end system, ipsec tunnel, ipsec user, key agreement, key encipherment, microsoft sgc, netscape sgc, ocsp signing, s/mime, server auth, signing, timestamping. */
  usages?: KeyUsage[];
  /** The creator's name, set by the API server. */
  username?: string;
  /** The creator's UID, set by the API server. */
  uid?: string;
  /** The creator's groups, set by the API server. */
  groups?: string[];
  /** The creator's further attributes, set by the API server. */
  extra?: Record<string, string[]>;
}

/** A list of strings. */
export type ExtraValue = string[];

/** The outcome of a request. */
export interface CertificateSigningRequestStatus {
  /** Approved or Denied, written through the approval subresource, and Failed. */
  conditions?: CertificateSigningRequestCondition[];
  /** The issued certificate in PEM, followed by any intermediates, base64-encoded. It can be set only once. */
  certificate?: string;
}

/** A decision about a request. */
export interface CertificateSigningRequestCondition {
  /** Approved, Denied or Failed. These cannot be removed again. */
  type: RequestConditionType;
  /** True, False or Unknown. */
  status: coreV1.ConditionStatus;
  /** Why it has this status, as one CamelCase word. */
  reason?: string;
  /** An explanation for people. */
  message?: string;
  /** When the condition was last written. */
  lastUpdateTime?: string;
  /** When the status last changed. */
  lastTransitionTime?: string;
}

/** A list of CertificateSigningRequest objects. */
export interface CertificateSigningRequestList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: CertificateSigningRequest[];
}

/** CA certificates that every authenticated user can read, and that pods can mount. */
export interface ClusterTrustBundle {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. */
  spec: ClusterTrustBundleSpec;
}

/** The certificates and their signer. */
export interface ClusterTrustBundleSpec {
  /** The signer that the certificates belong to, if any. Setting it requires the verb attest on the signer, and a name that begins with the signer's, with colons for slashes. Immutable. */
  signerName?: string;
  /** The CA certificates in PEM, without duplicates. */
  trustBundle: string;
}

/** A list of ClusterTrustBundle objects. */
export interface ClusterTrustBundleList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: ClusterTrustBundle[];
}

/** A kubelet's request to a signer for a pod's certificate. */
export interface PodCertificateRequest {
  apiVersion?: string;
  kind?: string;
  /** Names, labels and other standard metadata. */
  metadata: metaV1.ObjectMeta;
  /** The desired state. Immutable. */
  spec: PodCertificateRequestSpec;
  /** The observed state, written by the system. */
  status?: PodCertificateRequestStatus;
}

/** What is requested, and for which pod. It cannot be changed. */
export interface PodCertificateRequestSpec {
  /** The signer that is to issue the certificate. */
  signerName: string;
  /** The pod that mounts the certificate. */
  podName: string;
  /** The UID of the pod. */
  podUID: string;
  /** The pod's service account. */
  serviceAccountName: string;
  /** The UID of the service account. */
  serviceAccountUID: string;
  /** The pod's node. */
  nodeName: string;
  /** The UID of the node. */
  nodeUID: string;
  /** The longest lifetime that the certificate may have, in seconds, from one hour to 91 days. Defaults to 86400. */
  maxExpirationSeconds?: number;
  /** A certificate request in DER that has only the public key, and proves possession of the private one. */
  stubPKCS10Request: string;
  /** Data from the pod's author for the signer. Nothing has checked it. */
  unverifiedUserAnnotations?: Record<string, string>;
}

/** The signer's response. */
export interface PodCertificateRequestStatus {
  /** At most one of Issued, Denied and Failed. Once it is set, the status cannot be changed. */
  conditions?: metaV1.Condition[];
  /** The issued certificate in PEM, followed by any intermediates. */
  certificateChain?: string;
  /** When the certificate becomes valid. */
  notBefore?: string;
  /** When the kubelet should request the next certificate. */
  beginRefreshAt?: string;
  /** When the certificate expires. */
  notAfter?: string;
}

/** A list of PodCertificateRequest objects. */
export interface PodCertificateRequestList {
  apiVersion?: string;
  kind?: string;
  /** The list's resourceVersion and continue token. */
  metadata: metaV1.ListMeta;
  /** The objects. */
  items: PodCertificateRequest[];
}
