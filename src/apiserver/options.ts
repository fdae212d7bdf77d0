import type { FlagValues } from "../api/options/settings.ts";
import type { StoreClient } from "../client/etcd.ts";
import type { TlsClientOptions } from "../rpc/model/types.ts";
import type { PluginConfigurations } from "./admission/model/configuration.ts";
import type { ProxyClient } from "./aggregation/reach.ts";
import type { AuditOptions } from "./audit/mod.ts";
import type { StaticToken } from "./auth/authenticator.ts";
import type { Authentication } from "./auth/tokens/mod.ts";
import type { Authorization } from "./auth/webhooks/mod.ts";
import type { Encryption } from "./encryption/mod.ts";
import type { TestControls } from "./faults/controls.ts";
import type { ConsoleHandler } from "./http/console.ts";
import type { Explainers } from "./model/explainers.ts";
import type { RequestHeaders } from "./model/request-headers.ts";
import type { ApiServerSettings } from "./model/settings.ts";
import type { Signer } from "./model/signer.ts";
import type { StorageMediaType } from "./storage/codec.ts";

/** What an apiserver needs to be told; the other settings have upstream's defaults. */
export interface ApiServerOptions extends Partial<ApiServerSettings> {
  store: StoreClient;
  /** Stores of resources that lie elsewhere, by "group/resource"; not of Services and their addresses. */
  storeOverrides?: ReadonlyMap<string, StoreClient>;
  /** Where objects begin in the store; "/registry". */
  storePrefix?: string;
  /** How new objects are stored; JSON, which the start is fastest with. */
  storageMediaType?: StorageMediaType;
  /** Port 0 takes a free one. */
  listen: { host: string; port: number }[];
  /** PEM. */
  tls: { cert: string; key: string; clientCa: string };
  /** Where other machines reach it: an endpoint of the service "kubernetes". */
  advertiseAddress?: string;
  serviceAccount: {
    issuer: string;
    /** Their tokens are accepted too. */
    otherIssuers?: readonly string[];
    signingKeyPem?: string;
    publicKeysPem: string[];
    /** Signs and verifies tokens in place of these keys. */
    signer?: Signer | undefined;
    /** By default the issuers. */
    apiAudiences?: string[];
  };
  serviceCidr: string;
  tokens?: StaticToken[];
  /** The apiserver's certificate and what it trusts, towards kubelets. */
  kubeletClient?: TlsClientOptions;
  /** The certificate that API servers behind this one know it by. */
  proxyClient?: ProxyClient;
  /** With UnknownVersionInteroperabilityProxy: how the API servers of a cluster reach each other. */
  peers?: {
    /** PEM; verifies their serving certificates. Without it this server forwards nothing. */
    ca?: string | undefined;
    /** Where they reach this one; `advertiseAddress` and the port that it listens on. */
    ip?: string | undefined;
    port?: number | undefined;
  };
  /** How proxies say who asks: those in front of this server, and this one to those behind it. */
  requestHeaders?: RequestHeaders;
  /** Whether a proxy may lead to an address of a pod; to those that are global unicast, as upstream's. */
  mayReach?: (ip: string) => boolean;
  /** Whether requests without credentials are anonymous rather than refused; true. */
  anonymous?: boolean;
  /** Issuers of tokens and a webhook that know more users, and where anonymous requests are served. Ends with the server. */
  authentication?: Authentication | undefined;
  /** Who decides what users may do, where a webhook does too; in place of `authorizationModes`. Ends with the server. */
  authorization?: Authorization | undefined;
  /** Whether tokens of Secrets in kube-system, by which nodes join, are taken; false. */
  bootstrapTokens?: boolean;
  /** Names of admission plugins to have beside those that are on by default. */
  enabledAdmission?: readonly string[];
  /** Names of admission plugins to leave out. */
  disabledAdmission?: readonly string[];
  /** What admission plugins are told, by their names. */
  configuredAdmission?: PluginConfigurations;
  /** Who tells why pods are where they are, and who may reach whom; nobody. */
  explainers?: Explainers;
  /** Serves /console; without it that path is not found. */
  console?: ConsoleHandler;
  /** Which requests that come over a socket the audit log keeps, and where; none. */
  audit?: AuditOptions | undefined;
  /** Encrypts what lies in the store; values lie there as they are without it. Ends with the server. */
  encryption?: Encryption | undefined;
  /** Lets clients inject faults and advance the clock. Only for a cluster that was started for testing. */
  testing?: TestControls | undefined;
  /** Of a cluster that was restored or recovered: see api/rules/generation.ts. */
  generation?: number | undefined;
  /** What /flagz shows; by default the settings. */
  flags?: FlagValues;
  /** Where the history of the objects in `store` is kept, and its size in bytes. There is none without it. */
  history?: { dir: string; maxBytes: number } | undefined;
  now?: () => number;
}

/** With the defaults filled in. */
export type CompleteOptions = ApiServerOptions & ApiServerSettings;
