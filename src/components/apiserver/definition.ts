// All flags of kube-apiserver.

import { integer, list, optionalText, text, unsetIfEmpty } from "../../api/options/option.ts";
import { storageMediaType } from "../../api/options/storage-media-type.ts";
import { apiServerOptions } from "../../apiserver/model/settings.ts";
import type { ComponentDefinition } from "../model/definition.ts";
import { verbosity } from "../model/parse-flags.ts";
import { certDir } from "../serving/certificate.ts";
import { listenerFlags } from "../serving/listener-flags.ts";
import { requestHeaderFlags } from "../serving/request-header-flags.ts";
import { apiServerFlags } from "./flags.ts";
import { serversOverrides } from "./servers-overrides.ts";
import { unusedApiserverFlags } from "./upstream.ts";

export const apiServerDefinition = {
  name: "apiserver",
  flags: {
    "etcd-servers": list(
      "URLS",
      [],
      "comma-separated etcd servers, as http://, https:// or unix:// URLs (required)",
    ),
    "etcd-cafile": optionalText("FILE", "CA file to verify etcd's certificate"),
    "etcd-certfile": optionalText("FILE", "client certificate file for etcd"),
    "etcd-keyfile": optionalText("FILE", "client private key file for etcd"),
    "etcd-prefix": text("PREFIX", "/registry", "prefix of all keys in etcd"),
    "etcd-servers-overrides": serversOverrides,
    "storage-media-type": storageMediaType,
    "bind-address": text("IP", "0.0.0.0", "IP address to serve the API on"),
    "secure-port": integer("N", 6443, "HTTPS port of the API; 0 picks a free port", [0, 65_535]),
    "advertise-address": optionalText(
      "IP",
      "IP address at which the cluster reaches this API server (default: --bind-address, or the address of the default interface if that is unspecified; none if it is loopback, and the kubernetes Service then has no endpoints)",
    ),
    "tls-cert-file": text(
      "FILE",
      "",
      "serving certificate file for HTTPS (default: a generated self-signed certificate)",
    ),
    "tls-private-key-file": text(
      "FILE",
      "",
      "private key file for the API server's --tls-cert-file",
    ),
    "cert-dir": certDir("apiserver"),
    "client-ca-file": optionalText("FILE", "CA file to authenticate client certificates"),
    "service-account-signing-key-file": optionalText(
      "FILE",
      "private key file to sign service account tokens (required without an external signer)",
    ),
    "service-account-signing-endpoint": optionalText(
      "SOCKET",
      "Unix socket of an external signer of service account tokens, in place of the key files; @NAME is an abstract socket",
    ),
    "service-cluster-ip-range": unsetIfEmpty(
      text(
        "CIDRS",
        "10.0.0.0/24",
        "CIDR of Service cluster IPs; for dual-stack, one IPv4 and one IPv6 CIDR separated by a comma",
      ),
    ),
    "kubelet-certificate-authority": optionalText(
      "FILE",
      "CA file to verify the kubelets' serving certificates",
    ),
    "kubelet-client-certificate": optionalText(
      "FILE",
      "client certificate file for connections to kubelets",
    ),
    "kubelet-client-key": optionalText("FILE", "private key file for --kubelet-client-certificate"),
    "proxy-client-cert-file": optionalText(
      "FILE",
      "client certificate file for connections to aggregated API servers",
    ),
    "proxy-client-key-file": optionalText("FILE", "private key file for --proxy-client-cert-file"),
    "peer-ca-file": optionalText(
      "FILE",
      "CA file to verify other API servers; requests for resources that only they serve are then forwarded",
    ),
    "peer-advertise-ip": optionalText(
      "IP",
      "IP address at which other API servers reach this one (default: --advertise-address)",
    ),
    "peer-advertise-port": unsetIfEmpty(
      integer(
        "N",
        0,
        "port at which other API servers reach this one; 0 uses --secure-port",
        [0, 65_535],
      ),
    ),
    ...requestHeaderFlags,
    ...listenerFlags,
    ...apiServerFlags.flags,
    v: verbosity,
  },
  settings: {
    ...apiServerOptions,
    // As upstream: a deployer who leaves the flag out relies on the refusal.
    allowPrivileged: { ...apiServerOptions.allowPrivileged, fallback: false },
  },
  unused: unusedApiserverFlags,
} satisfies ComponentDefinition;
