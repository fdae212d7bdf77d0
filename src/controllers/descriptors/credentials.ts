// The controllers of service accounts, certificates, tokens and roles.
import { eventsRule, READ, rule } from "../../api/rules/rbac.ts";
import type { ControllerDescriptors, Permissions } from "./descriptor.ts";

/** Several controllers act as this service account. */
const certificateController: Permissions = {
  serviceAccount: "certificate-controller",
  rules: [
    rule("get list watch delete", "certificates.k8s.io", "certificatesigningrequests"),
    rule(
      "update",
      "certificates.k8s.io",
      "certificatesigningrequests/approval certificatesigningrequests/status",
    ),
    rule(
      "approve",
      "certificates.k8s.io",
      "signers",
      "kubernetes.io/kube-apiserver-client-kubelet",
    ),
    rule(
      "sign",
      "certificates.k8s.io",
      "signers",
      "kubernetes.io/kube-apiserver-client kubernetes.io/kube-apiserver-client-kubelet kubernetes.io/kubelet-serving kubernetes.io/legacy-unknown",
    ),
    rule("create", "authorization.k8s.io", "subjectaccessreviews"),
    eventsRule,
  ],
};

export const credentialControllers: ControllerDescriptors = {
  "serviceaccount-controller": {
    serviceAccount: "service-account-controller",
    rules: [rule("create", "core", "serviceaccounts"), eventsRule],
    aliases: ["serviceaccount"],
    create: async (ctx) =>
      (await import("../serviceaccount/controller.ts")).serviceAccountController(ctx),
  },
  "serviceaccount-token-controller": {
    rules: [
      rule("get update", "core", "serviceaccounts"),
      rule("get update delete", "core", "secrets"),
    ],
    aliases: ["serviceaccount-token"],
    create: async (ctx, { tokenKeyPem, rootCaPem, concurrentServiceaccountTokenSyncs: workers }) =>
      tokenKeyPem
        ? (await import("../serviceaccounttoken/controller.ts")).serviceAccountTokenController(
            ctx,
            {
              tokenKeyPem,
              rootCaPem,
              workers,
            },
          )
        : undefined,
  },
  "certificatesigningrequest-signing-controller": {
    ...certificateController,
    aliases: ["csrsigning"],
    create: async (ctx, { signingCaOf, clusterSigningDuration, concurrentCertificateSyncs }) =>
      signingCaOf
        ? (await import("../certificates/signer.ts")).certificateSigningController(
            ctx,
            signingCaOf,
            clusterSigningDuration,
            concurrentCertificateSyncs,
          )
        : undefined,
  },
  "certificatesigningrequest-approving-controller": {
    ...certificateController,
    aliases: ["csrapproving"],
    create: async (ctx, s) =>
      (await import("../certificates/approver.ts")).certificateApprovingController(
        ctx,
        s.concurrentCertificateSyncs,
      ),
  },
  "certificatesigningrequest-cleaner-controller": {
    ...certificateController,
    aliases: ["csrcleaner"],
    create: async (ctx) =>
      (await import("../certificates/cleaner.ts")).certificateCleanerController(ctx),
  },
  "podcertificaterequest-cleaner-controller": {
    serviceAccount: "podcertificaterequestcleaner",
    rules: [],
    conditionalRules: [
      [
        { gate: "PodCertificateRequest" },
        rule(`${READ} delete`, "certificates.k8s.io", "podcertificaterequests"),
      ],
    ],
    create: async (ctx) =>
      ctx.gates.has("PodCertificatesV1") && ctx.gates.enabled("PodCertificateRequest")
        ? (await import("../certificates/pod-request-cleaner.ts")).podCertificateRequestCleaner(ctx)
        : undefined,
  },
  "kube-apiserver-serving-clustertrustbundle-publisher-controller": {
    serviceAccount: "kube-apiserver-serving-clustertrustbundle-publisher",
    rules: [],
    conditionalRules: [
      [
        { gate: "ClusterTrustBundle" },
        rule("attest", "certificates.k8s.io", "signers", "kubernetes.io/kube-apiserver-serving"),
        rule("create update delete list watch", "certificates.k8s.io", "clustertrustbundles"),
        eventsRule,
      ],
    ],
    create: async (ctx, { rootCaPem }) =>
      rootCaPem && ctx.gates.enabled("ClusterTrustBundle")
        ? (await import("../rootca/trust-bundle.ts")).trustBundlePublisher(ctx, rootCaPem)
        : undefined,
  },
  "clusterrole-aggregation-controller": {
    serviceAccount: "clusterrole-aggregation-controller",
    rules: [
      rule("get list watch update patch escalate", "rbac.authorization.k8s.io", "clusterroles"),
    ],
    aliases: ["clusterrole-aggregation"],
    create: async (ctx) =>
      (await import("../clusterroleaggregation/controller.ts")).clusterRoleAggregationController(
        ctx,
      ),
  },
  "root-ca-certificate-publisher-controller": {
    serviceAccount: "root-ca-cert-publisher",
    rules: [rule("create update", "core", "configmaps"), eventsRule],
    aliases: ["root-ca-cert-publisher"],
    create: async (ctx, s) =>
      s.rootCaPem
        ? (await import("../rootca/controller.ts")).rootCaPublisher(ctx, s.rootCaPem)
        : undefined,
  },
  "legacy-serviceaccount-token-cleaner-controller": {
    serviceAccount: "legacy-service-account-token-cleaner",
    rules: [
      rule("get", "core", "configmaps", "kube-apiserver-legacy-service-account-token-tracking"),
      rule("patch delete", "core", "secrets"),
    ],
    aliases: ["legacy-service-account-token-cleaner"],
    create: async (ctx, s) =>
      (await import("../legacytokens/controller.ts")).legacyTokenCleaner(
        ctx,
        s.legacyServiceAccountTokenCleanUpPeriod,
      ),
  },
  "kubun-node-join-controller": {
    // It approves the CSRs of nodes that are added with `kubun join`.
    rules: [
      rule(
        "approve",
        "certificates.k8s.io",
        "signers",
        "kubernetes.io/kubelet-serving kubernetes.io/kube-apiserver-client",
      ),
    ],
    create: async (ctx, s) =>
      s.approvesNodeJoins
        ? (await import("../nodejoin/controller.ts")).nodeJoinController(ctx, s)
        : undefined,
  },
  "bootstrap-signer-controller": {
    serviceAccount: "bootstrap-signer",
    // It has Roles in kube-system instead: see apiserver/auth/roles/namespaced.ts.
    rules: [],
    aliases: ["bootstrapsigner"],
    isDisabledByDefault: true,
    create: async (ctx) => (await import("../bootstrap/signer.ts")).bootstrapSigner(ctx),
  },
  "token-cleaner-controller": {
    serviceAccount: "token-cleaner",
    // It has Roles in kube-system instead: see apiserver/auth/roles/namespaced.ts.
    rules: [],
    aliases: ["tokencleaner"],
    isDisabledByDefault: true,
    create: async (ctx) => (await import("../bootstrap/cleaner.ts")).tokenCleaner(ctx),
  },
};
