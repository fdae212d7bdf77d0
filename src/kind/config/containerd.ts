// Translates the registry settings of `containerdConfigPatches` to the hosts.toml files that the
// nodes' runtime reads.
import { validateShape } from "../../api/config/shape.ts";
import { applyJsonPatch } from "../../api/patch/json.ts";
import { applyMergePatch } from "../../api/patch/merge.ts";
import { parseToml } from "../../platform/toml.ts";
import { defaultConfigDirs, isLoopback } from "../../runtime/images/registry-hosts.ts";
import type { SpecDraft } from "./draft.ts";
import { FieldError, USE_NODE_IMAGE, withFieldPath } from "./field-error.ts";
import { type FieldChange, type Json, PatchedDocument } from "./patched-document.ts";
import type { KindConfig } from "./types.ts";

/** The version of the configuration in kind's node images. */
const CONFIG_VERSION = 2;
const CRI_PLUGINS = /^io\.containerd\.(grpc\.v1\.cri|cri\.v1\.(images|runtime))$/;
const TUNING =
  /^(sandbox_image|max_concurrent_downloads|image_pull_progress_timeout|containerd\.(snapshotter|discard_unpacked_layers|disable_snapshot_annotations|runtimes\.runc\.options\.SystemdCgroup))$/;

interface Registry {
  fieldPath: string;
  endpoints: string[];
  tls: {
    insecure_skip_verify?: unknown;
    ca_file?: unknown;
    cert_file?: unknown;
    key_file?: unknown;
  };
}

function changesOf(config: KindConfig, draft: SpecDraft): FieldChange[] {
  const document = new PatchedDocument({
    version: CONFIG_VERSION,
    plugins: { "io.containerd.grpc.v1.cri": { containerd: {} } },
  });
  for (const [index, text] of (config.containerdConfigPatches ?? []).entries()) {
    const fieldPath = `containerdConfigPatches[${index}]`;
    const patch = withFieldPath(fieldPath, () => parseToml(text));
    if ((patch.version ?? CONFIG_VERSION) === CONFIG_VERSION)
      document.update(applyMergePatch(document.value, patch) as Json, fieldPath);
    else draft.warn(fieldPath, `ignored, as in kind: it is not for version ${CONFIG_VERSION}`);
  }
  for (const [index, text] of (config.containerdConfigPatchesJSON6902 ?? []).entries()) {
    const fieldPath = `containerdConfigPatchesJSON6902[${index}]`;
    withFieldPath(fieldPath, () =>
      document.update(applyJsonPatch(document.value, JSON.parse(text)) as Json, fieldPath),
    );
  }
  return document.changes.filter(({ value }) => value !== undefined);
}

const urlOf = (endpoint: string): URL =>
  new URL(endpoint.includes("://") ? endpoint : `https://${endpoint}`);

function reachableEndpoints(
  domain: string,
  { value, fieldPath }: FieldChange,
  draft: SpecDraft,
): string[] {
  return validateShape<string[]>(value, ["string"], "reject").filter((endpoint) => {
    const { hostname } = urlOf(endpoint);
    if (/[.:]|^localhost$/.test(hostname)) return true;
    const outcome = isLoopback(domain)
      ? `nodes pull from this machine's ${domain}`
      : "it must resolve by DNS";
    draft.warn(fieldPath, `there is no Docker network with ${hostname}; ${outcome}`);
    return !isLoopback(domain);
  });
}

function tlsLines({
  insecure_skip_verify,
  ca_file,
  cert_file,
  key_file,
}: Registry["tls"] = {}): string[] {
  const settings = {
    skip_verify: insecure_skip_verify,
    ca: ca_file,
    client: cert_file && [[cert_file, key_file ?? ""]],
  };
  return Object.entries(settings).flatMap(([name, value]) =>
    value ? `${name} = ${JSON.stringify(value)}\n` : [],
  );
}

function hostsToml(
  { endpoints, tls }: Registry,
  registries: ReadonlyMap<string, Registry>,
): string {
  const mirrors = endpoints.map(urlOf).flatMap(({ href, host, pathname }) => [
    `[host.${JSON.stringify(href)}]\n`,
    // containerd appends /v2 only to an endpoint without a path.
    pathname === "/" ? "" : "override_path = true\n",
    ...tlsLines(registries.get(host)?.tls),
  ]);
  return [...tlsLines(tls), ...mirrors].join("");
}

export function translateContainerd(config: KindConfig, draft: SpecDraft): void {
  const registries = new Map<string, Registry>();
  for (const change of changesOf(config, draft)) {
    const { value, fieldPath } = change;
    const [section, plugin = "", ...path] = change.path;
    const field = section === "plugins" && CRI_PLUGINS.test(plugin) ? path.join(".") : "";
    const domain = path[2] ?? "";
    const registry = registries.get(domain) ?? { fieldPath, endpoints: [], tls: {} };
    if (field === "enable_cdi" && value === true) continue;
    if (field === "registry.config_path") {
      // An empty path lets containerd use the mirrors of this file, which kubun always does.
      const dirs = String(value).split(":").filter(Boolean);
      if (!dirs.every((dir) => defaultConfigDirs.includes(dir.replace(/\/$/, ""))))
        throw new FieldError(fieldPath, `must be ${defaultConfigDirs.join(" or ")}`);
    } else if (/^registry\.mirrors\.[^/]+\.endpoint$/.test(field))
      registries.set(domain, {
        ...registry,
        endpoints: withFieldPath(fieldPath, () => reachableEndpoints(domain, change, draft)),
      });
    else if (
      /^registry\.configs\.[^/]+\.tls\.(insecure_skip_verify|(ca|cert|key)_file)$/.test(field)
    )
      registries.set(domain, { ...registry, tls: { ...registry.tls, [path.at(-1)!]: value } });
    else if (section === "debug" || TUNING.test(field))
      draft.warn(fieldPath, "ignored: nodes do not run containerd");
    else if (path[3] === "auth")
      throw new FieldError(
        fieldPath,
        "mount a Docker config at /var/lib/kubelet/config.json instead, or use imagePullSecrets",
      );
    else
      throw new FieldError(
        fieldPath,
        `nodes do not run containerd, and take only its registry mirrors and TLS settings; ${USE_NODE_IMAGE}`,
      );
  }
  for (const [domain, registry] of registries) {
    const nodePath = `${defaultConfigDirs[0]}/${domain === "*" ? "_default" : domain}/hosts.toml`;
    const content = hostsToml(registry, registries);
    if (content) draft.add("nodeFiles", { nodePath, content }, registry.fieldPath);
  }
}
