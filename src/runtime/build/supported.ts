// Checks from a Dockerfile's text whether the built-in builder supports it.
import type { BuildArgs } from "./arguments.ts";
import {
  type Dockerfile,
  DockerfileError,
  type Instruction,
  nameAndValue,
  Unsupported,
  usesCustomFrontend,
} from "./dockerfile.ts";
import { hasSimpleHeredocs } from "./heredoc.ts";
import { quotedWords } from "./words.ts";

/** Instructions that are left to another builder, and why. */
const unsupportedInstructions: Readonly<Record<string, string>> = {
  RUN: "RUN is not supported by the built-in builder, which only copies files and sets metadata",
  ONBUILD: "ONBUILD is not supported",
  HEALTHCHECK: "HEALTHCHECK is not supported: Kubernetes has probes for it",
};

/**
 * The supported flags, with the form that each must have. --link has no effect, as in Docker
 * without the containerd image store.
 */
const COPY_FLAG = /^--((chown|chmod)=.*|link(=true|=false)?|exclude=[^#$]+)$/;
const supportedFlags: Readonly<Record<string, RegExp>> = {
  FROM: /^--platform=./,
  COPY: COPY_FLAG,
  ADD: COPY_FLAG,
};

/**
 * Whether an ARG instruction has a variable in a name, or uses an argument that it declares.
 * Docker's versions differ on both.
 */
function isAmbiguousArg({ rawArgs }: Instruction): boolean {
  const declared = quotedWords(rawArgs).map(nameAndValue);
  const uses = (value: string, name: string): boolean =>
    value.replaceAll("${", "$").includes(`$${name}`);
  return declared.some(
    ([name, value = ""], i) =>
      /[$"'\\]/.test(name) || declared.slice(0, i).some(([before]) => uses(value, before)),
  );
}

function unsupportedReason(i: Instruction, isFirstFrom: boolean): string | undefined {
  if (i.hasHeredoc && !hasSimpleHeredocs(i))
    return "here-documents are not supported, except as in COPY <<EOF /file, up to a line EOF";
  if (Object.hasOwn(unsupportedInstructions, i.name)) return unsupportedInstructions[i.name];
  if (i.name === "FROM" && !isFirstFrom) return "more than one FROM is not supported";
  if (i.name === "ARG" && isAmbiguousArg(i))
    return "this ARG is not supported: declare each argument on a line of its own";
  for (const [at, { name, text }] of i.flags.entries()) {
    if (name === "from") return `${i.name} --from is not supported: there is only one stage`;
    if (!supportedFlags[i.name]?.test(text)) return `${i.name} --${name} is not supported`;
    if (name !== "exclude" && i.flags.findIndex((flag) => flag.name === name) < at)
      return `${i.name} has --${name} twice`;
  }
  return i.rawArgs === "" || (i.name === "VOLUME" && i.json?.length === 0)
    ? `${i.name} requires at least one argument`
    : undefined;
}

/** @throws DockerfileError whose cause is `Unsupported` */
export function checkSupported(dockerfile: Dockerfile, buildArgs: BuildArgs): void {
  const unsupportedError = (line: number, reason: string) =>
    new DockerfileError(line, reason, { cause: new Unsupported(reason) });
  const { syntax, escape: escapeCharacter, check } = dockerfile.directives;
  if (usesCustomFrontend(dockerfile))
    throw unsupportedError(syntax!.line, `the frontend ${syntax!.value} is not supported`);
  if (escapeCharacter && escapeCharacter.value !== "\\")
    throw unsupportedError(escapeCharacter.line, "another escape character is not supported");
  if (check && /error\s*=\s*true/.test(check.value))
    throw unsupportedError(check.line, "build checks are not supported");
  for (const name of ["BUILDKIT_SYNTAX", "BUILDKIT_DOCKERFILE_CHECK"])
    if (buildArgs.has(name))
      throw unsupportedError(1, `the build argument ${name} is not supported`);
  const from = dockerfile.instructions.find(({ name }) => name === "FROM");
  for (const i of dockerfile.instructions) {
    const reason = unsupportedReason(i, i === from);
    if (reason !== undefined) throw unsupportedError(i.line, reason);
  }
}
