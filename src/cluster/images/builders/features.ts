// Dockerfile features that not every builder supports. Support is detected by building a sample,
// because version numbers are unreliable: distributions remove features, and BuildKit in Debian's
// Docker calls itself v0.0.0.
import type { Instruction } from "../../../runtime/build/dockerfile.ts";

export interface Feature {
  /** The feature's name in messages. */
  name: string;
  /** Lines that follow `FROM scratch`. The only file in their context is "Dockerfile". */
  sample: string;
  /**
   * Matches the error of a builder that lacks the feature. If unset, any error counts, provided
   * that a plain COPY builds.
   */
  unsupportedError?: RegExp;
  /** The first version of Buildah that supports the feature, if one is known. */
  minBuildahVersion?: string;
  /** What the user can write instead. */
  workaround?: string;
}

const heredoc: Feature = {
  name: "here-documents",
  sample: "COPY <<END /file\ntext\nEND",
  minBuildahVersion: "1.33",
};

const symbolicMode: Feature = {
  name: "symbolic modes in --chmod",
  sample: "COPY --chmod=+x Dockerfile /",
  workaround: "write the mode in octal",
};

const patternInVariable: Feature = {
  name: "patterns in variable substitutions",
  // biome-ignore lint/suspicious/noTemplateCurlyInString: it is the syntax of a Dockerfile
  sample: "ENV A=${PATH#/} B=${PATH/a/b}",
};

const relativeMount: Feature = {
  name: "a relative target in RUN --mount",
  sample: 'WORKDIR /app\nRUN --mount=type=bind,target=relative ["/absent"]',
  unsupportedError: /must be an absolute path/,
  minBuildahVersion: "1.29",
  workaround: "write the target as an absolute path",
};

const secretInVariable: Feature = {
  name: "env in RUN --mount=type=secret",
  sample: 'RUN --mount=type=secret,id=a,env=A ["/absent"]',
  unsupportedError: /unexpected key|secret should have syntax/,
  minBuildahVersion: "1.44",
};

/** For each flag, a valid value and the first version of Buildah that has it. */
const newerFlags: Readonly<Record<string, readonly [value: string, buildah?: string]>> = {
  network: ["none", "1.30"],
  checksum: [`sha256:${"0".repeat(64)}`, "1.33"],
  "start-interval": ["1s", "1.37"],
  exclude: ["other", "1.38"],
  parents: ["true", "1.40"],
  link: ["true", "1.41"],
  "keep-git-dir": ["true"],
  unpack: ["true"],
};

const sampleArguments: Readonly<Record<string, string>> = {
  COPY: "Dockerfile /",
  ADD: "Dockerfile /",
  RUN: '["/absent"]',
  HEALTHCHECK: "CMD true",
};

function flagFeature(instruction: string, flag: string): Feature[] {
  if (!Object.hasOwn(newerFlags, flag) || !Object.hasOwn(sampleArguments, instruction)) return [];
  const [value, minBuildahVersion] = newerFlags[flag]!;
  const sample = `${instruction} --${flag}=${value} ${sampleArguments[instruction]}`;
  return [
    {
      name: `${instruction} --${flag}`,
      sample,
      unsupportedError: /unknown flag|only supports|not defined|not supported/i,
      minBuildahVersion,
    },
  ];
}

export function featuresOf({ name, flags, rawArgs, hasHeredoc }: Instruction): Feature[] {
  const hasFlag = (flag: string, value: RegExp): boolean =>
    flags.some((f) => f.name === flag && value.test(f.value ?? ""));
  const isExpanded = /^(ADD|ARG|COPY|ENV|EXPOSE|FROM|LABEL|STOPSIGNAL|USER|VOLUME|WORKDIR)$/.test(
    name,
  );
  const used: readonly [Feature, boolean][] = [
    [heredoc, hasHeredoc],
    [symbolicMode, hasFlag("chmod", /^[ugoa]*[-+=]/)],
    [
      patternInVariable,
      isExpanded &&
        /(?<!\\)\$\{\w+[#%/]/.test(
          rawArgs.replace(/"[^"]*"|'[^']*'/g, (quoted) => (quoted[0] === "'" ? "" : quoted)),
        ),
    ],
    [
      relativeMount,
      hasFlag("mount", /^(?!(.*,)?type=(secret|ssh))(.*,)?(target|dst|destination)=[^/$]/),
    ],
    [secretInVariable, hasFlag("mount", /(^|,)env=/)],
  ];
  return [
    ...used.flatMap(([feature, isUsed]) => (isUsed ? [feature] : [])),
    ...flags.flatMap((flag) => flagFeature(name, flag.name)),
  ];
}
