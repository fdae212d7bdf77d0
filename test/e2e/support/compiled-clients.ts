// Programs that use the published Java and Rust clients, built while there still is a network.
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { ok } from "./cluster.ts";
import { root } from "./tools.ts";

const TIMEOUT = 1_800_000;
const COPY_DEPENDENCIES =
  "org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies";

const sources = join(root, "test/e2e/testdata");
const javaDirectory = join(root, ".cache/tools/java-client");
const rustDirectory = join(root, ".cache/tools/rust-client");
const classPath = `${javaDirectory}:${javaDirectory}/*`;

export const javaClient: readonly string[] = [
  "java",
  "-XX:TieredStopAtLevel=1",
  "-cp",
  classPath,
  "Client",
];
export const rustClient: readonly string[] = [join(rustDirectory, "target/debug/rust-client")];

async function buildJavaClient(): Promise<void> {
  const options = { cwd: join(sources, "java-client"), timeout: TIMEOUT };
  // The jars of an earlier version would stay on the class path.
  rmSync(javaDirectory, { recursive: true, force: true });
  await ok(
    ["mvn", "--batch-mode", "--quiet", COPY_DEPENDENCIES, `-DoutputDirectory=${javaDirectory}`],
    options,
  );
  await ok(["javac", "-cp", classPath, "-d", javaDirectory, "Client.java"], options);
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
  if (Bun.which("mvn")) await buildJavaClient();
  if (Bun.which("cargo")) await buildRustClient();
}
