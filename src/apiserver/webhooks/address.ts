// Validates the clientConfig of conversion and admission webhooks.
import type { WebhookClientConfig } from "../../api/gen/apiextensions/v1.ts";
import { dns1123Subdomain } from "../../api/names.ts";
import { parseUrl } from "../../api/rules/url.ts";
import type { Errors } from "../../api/validation/errors.ts";
import { Buffer } from "../../platform/buffer.ts";
import { certificatesIn } from "../../platform/crypto/certificate.ts";
import { X509Certificate } from "../../platform/crypto/x509/keys.ts";

const FORM = "; desired format: https://host[/path]";

export function checkUrl(text: string, errors: Errors, at: string): void {
  const url = parseUrl(text);
  if (url instanceof Error)
    return errors.required(at, `url must be a valid URL: ${url.message}${FORM}`);
  const { scheme, user, host, query, fragment } = url;
  if (scheme !== "https")
    errors.invalid(at, scheme, `'https' is the only allowed URL scheme${FORM}`);
  if (host === "") errors.invalid(at, host, `host must be specified${FORM}`);
  if (user !== undefined) errors.invalid(at, user, "user information is not permitted in the URL");
  if (fragment) errors.invalid(at, fragment, "fragments are not permitted in the URL");
  if (query) errors.invalid(at, query, "query parameters are not permitted in the URL");
}

type Service = NonNullable<WebhookClientConfig["service"]>;

export function checkService(
  { name, namespace, path, port = 443 }: Service,
  errors: Errors,
  at: string,
): void {
  if (!name) errors.required(`${at}.name`);
  if (!namespace) errors.required(`${at}.namespace`);
  if (port < 1 || port > 65535)
    errors.invalid(`${at}.port`, port, "port is not valid: must be between 1 and 65535, inclusive");
  if (!path || path === "/") return;
  if (path === "//") return errors.invalid(`${at}.path`, path, "segment[0] may not be empty");
  if (!path.startsWith("/")) errors.invalid(`${at}.path`, path, "must start with a '/'");
  // Upstream drops the first byte, whatever it is.
  const rest = Buffer.from(path).subarray(1).toString();
  for (const [i, segment] of rest.replace(/\/$/, "").split("/").entries()) {
    if (segment === "") errors.invalid(`${at}.path`, path, `segment[${i}] may not be empty`);
    else
      for (const why of dns1123Subdomain(segment))
        errors.invalid(`${at}.path`, path, `segment[${i}]: ${why}`);
  }
}

/** @param bundle PEM in base64 */
export function hasCertificates(bundle: string): boolean {
  const found = certificatesIn(Buffer.from(bundle, "base64").toString());
  try {
    return found.map((pem) => new X509Certificate(pem)).length > 0;
  } catch {
    return false;
  }
}
