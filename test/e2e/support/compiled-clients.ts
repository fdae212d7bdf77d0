// Programs that use the published Java and Rust clients, built while there still is a network.
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { ok } from "./cluster.ts";
import { root } from "./tools.ts";

const TIMEOUT = 1_800_000;
const COPY_DEPENDENCIES =
  "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies";

const sources = join(root, "test/e2e/testdata");
const rustDirectory = join(root, ".cache/tools/rust-client");

/** `project` is a directory of testdata, with a pom.xml and one source file. */
const javaDirectory = (project: string): string => join(root, ".cache/tools", project);
const classPath = (project: string): string =>
  `${javaDirectory(project)}:${javaDirectory(project)}/*`;
const javaCommand = (project: string, mainClass: string): readonly string[] => [
  "java",
  "-XX:TieredStopAtLevel=1",
  "-cp",
  classPath(project),
  mainClass,
];

export const javaClient: readonly string[] = javaCommand("java-client", "Client");
export const javaOperator: readonly string[] = javaCommand("java-operator", "SiteOperator");
export const rustClient: readonly string[] = [join(rustDirectory, "target/debug/rust-client")];

async function buildJava(project: string, mainClass: string): Promise<void> {
  const options = { cwd: join(sources, project), timeout: TIMEOUT };
  const directory = javaDirectory(project);
  // The jars of an earlier version would stay on the class path.
  rmSync(directory, { recursive: true, force: true });
  await ok(
    ["mvn", "--batch-mode", "--quiet", COPY_DEPENDENCIES, `-DoutputDirectory=${directory}`],
    options,
  );
  await ok(
    ["javac", "--release=25", "-cp", classPath(project), "-d", directory, `${mainClass}.java`],
    options,
  );
}

async function buildRustClient(): Promise<void> {
  cpSync(join(sources, "rust-client"), rustDirectory, { recursive: true });
  await ok(["cargo", "build", "--quiet", "--target-dir=target"], {
    cwd: rustDirectory,
    timeout: TIMEOUT,
  });
}

/** Leaves out a client whose build tool is not installed. */
export async function prepareCompiledClients(): Promise<void> {
  if (Bun.which("mvn")) await buildJava("java-client", "Client");
  if (Bun.which("cargo")) await buildRustClient();
}

export async function prepareJavaOperator(): Promise<void> {
  if (Bun.which("mvn")) await buildJava("java-operator", "SiteOperator");
}
