import { afterEach, expect, test } from "bun:test";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { copyOf, locatePath } from "../../components/model/paths.ts";
import { copyInputs, pruneCopies } from "./copies.ts";
import { linkCopies } from "./named-files.ts";

let root: string;
afterEach(() => rmSync(root, { recursive: true }));

const at = (path: string): string => join(root, path);
const read = (path: string): string => readFileSync(path, "utf8");

/** A cluster in first/, whose admission settings name files three levels deep. */
async function started() {
  root = mkdtempSync(join(tmpdir(), "kubun-named-"));
  const files = {
    "etc/admission.yaml": "# path: private\nplugins: [{ path: 'my plugins/images.yaml' }]",
    "etc/my plugins/images.yaml": `imagePolicy: { kubeConfigFile: ${at("etc/hook/config")} }`,
    "etc/hook/config": "clusters: [{ cluster: { certificate-authority: ../ca.crt } }]",
    "etc/ca.crt": "the CA",
    "etc/private": "",
  };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(at(path)), { recursive: true });
    writeFileSync(at(path), text);
  }
  const spec = { apiServerArgs: [`admission-control-config-file=${at("etc/admission.yaml")}`] };
  await copyInputs(spec, { path: at("first") });
  await pruneCopies(spec, at("first"));
  return spec;
}

function caOf(dataDir: string): string {
  const json = (path: string) => JSON.parse(read(path));
  const { plugins } = json(locatePath(at("etc/admission.yaml"), "input", { path: dataDir }));
  const { clusters } = json(json(plugins[0].path).imagePolicy.kubeConfigFile);
  return read(clusters[0].cluster["certificate-authority"]);
}

test("a restored cluster has the files that its files name, and so has a copy of it", async () => {
  const spec = await started();
  rmSync(at("etc"), { recursive: true });
  for (const [from, to] of [
    [at("first"), at("second")],
    [at("second"), at("third")],
  ] as const) {
    cpSync(from, to, { recursive: true });
    rmSync(from, { recursive: true });
    expect(await linkCopies(spec, to)).toEqual([]);
    await copyInputs(spec, { path: to });
    await pruneCopies(spec, to);
    expect([caOf(to), readdirSync(join(to, "spec-files")).length]).toEqual(["the CA", 4]);
  }
});

test("the copies stay as they are while the originals do", async () => {
  await linkCopies(await started(), at("first"));
  const original = at("etc/admission.yaml");
  expect(read(copyOf(original, at("first")))).toBe(read(original));
});

test("a file that has no copy and is gone is named", async () => {
  const spec = { ...(await started()), dockerConfig: at("logins.json") };
  rmSync(copyOf(at("etc/ca.crt"), at("first")));
  rmSync(at("etc/ca.crt"));
  expect(await linkCopies(spec, at("first"))).toEqual([at("etc/ca.crt"), at("logins.json")]);
});
