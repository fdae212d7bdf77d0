// Reads the ingress-nginx annotations of one Ingress into its options.
import type * as networking from "../../api/gen/networking/v1.ts";
import { UnsupportedValue } from "../model/errors.ts";
import { classNameOf, ingresses } from "../model/ownership.ts";
import type { Access } from "../model/table.ts";
import { isCanary } from "./annotations.ts";
import type { Plan, Snapshot } from "./model.ts";
import { type AccessContext, readAccess } from "./nginx-access.ts";
import {
  type Affinity,
  type BackendConnectionOptions,
  type CanaryOptions,
  readAffinity,
  readCanary,
  readConnection,
} from "./nginx-balancing.ts";
import { Filters } from "./nginx-filters.ts";
import { AnnotationReader, NGINX_PREFIX } from "./nginx-reader.ts";
import { checkAnnotations } from "./refusal.ts";

/**
 * Buffer tuning annotations, which have no effect: kubun streams bodies, and accepts large headers.
 */
const noOpAnnotations = [
  "client-body-buffer-size",
  "proxy-buffering",
  "proxy-buffer-size",
  "proxy-buffers-number",
  "proxy-busy-buffers-size",
  "proxy-max-temp-file-size",
  "proxy-request-buffering",
];

/** On an Ingress without rules, these would apply to every unknown host. */
const redirectAnnotations = [
  "app-root",
  "force-ssl-redirect",
  "permanent-redirect",
  "rewrite-target",
  "temporal-redirect",
];

export interface IngressOptions {
  readonly ingress: networking.Ingress;
  /** Whether the Ingress has an ingress-nginx class, and so gets that controller's defaults. */
  readonly useNginxDefaults: boolean;
  /**
   * Whether the Ingress has an ingress-nginx class or annotation. Only then do regex paths of other
   * Ingresses affect it.
   */
  readonly isForNginx: boolean;
  readonly filters: Filters;
  readonly connection: BackendConnectionOptions;
  readonly affinity: Affinity;
  readonly canary: CanaryOptions | undefined;
  readonly access: Access | undefined;
  readonly unavailableReason: string | undefined;
  /** The annotations that are not implemented. */
  readonly unhandledAnnotations: Record<string, string>;
}

/**
 * Parses an Ingress's annotations into options, and adds warnings about invalid or unsupported
 * annotations to the plan.
 */
export function readIngressOptions(
  snapshot: Snapshot,
  plan: Plan,
  ingress: networking.Ingress,
  servesHost: AccessContext["servesHost"],
): IngressOptions {
  const warn = (message: string): void =>
    void plan.warnings.push({
      collection: ingresses,
      object: ingress,
      reason: "InvalidAnnotation",
      message,
    });
  const reader = new AnnotationReader(ingress, warn);
  const className = classNameOf(ingress) ?? "";
  const useNginxDefaults =
    className.includes("nginx") && snapshot.adoptedClasses?.includes(className) === true;
  if (useNginxDefaults && !ingress.spec?.rules?.length)
    reader.ignore(redirectAnnotations, "as in ingress-nginx, it needs an Ingress with rules");
  const paths = (ingress.spec?.rules ?? []).flatMap(({ http }) => http?.paths ?? []);
  const options = {
    ingress,
    useNginxDefaults,
    isForNginx: useNginxDefaults || reader.hasNginxAnnotations,
    filters: new Filters(
      reader,
      useNginxDefaults,
      paths.map(({ path = "" }) => path),
    ),
    connection: readConnection(reader),
    affinity: readAffinity(reader),
    canary: readCanary(reader),
    unhandledAnnotations: reader.unhandledAnnotations,
  };
  reader.markHandled(...noOpAnnotations);
  if (options.connection.protocol === "FCGI")
    warn(`Responding with 503, because ${NGINX_PREFIX}backend-protocol FCGI is not supported`);
  // A canary Ingress inherits the access restrictions of its primary Ingress, so its own are not
  // read.
  if (isCanary(ingress)) return { ...options, access: undefined, unavailableReason: undefined };
  try {
    const access = snapshot.ignoreRestrictions
      ? undefined
      : readAccess(reader, { snapshot, namespace: ingress.metadata.namespace!, servesHost });
    return {
      ...options,
      access,
      unavailableReason: checkAnnotations(
        snapshot,
        plan,
        ingresses,
        ingress,
        reader.unhandledAnnotations,
      ),
    };
  } catch (error) {
    if (!(error instanceof UnsupportedValue)) throw error;
    warn(`Responding with 503, because of ${error.message}`);
    // Clients get only the annotation's name, because the full error may name Secrets and Services.
    return {
      ...options,
      access: undefined,
      unavailableReason: `the Ingress has an invalid access restriction: ${/^[^\s:]+/.exec(error.message)}`,
    };
  }
}
