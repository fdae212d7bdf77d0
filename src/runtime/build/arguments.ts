// Build arguments: predefined arguments, such as TARGETPLATFORM, and arguments declared with ARG.
import { architecture } from "../images/oci.ts";
import { formatPlatform } from "../images/platforms.ts";
import { type Instruction, nameAndValue } from "./dockerfile.ts";
import { expand, quotedWords, type Variables } from "./words.ts";

export const hostPlatform = `linux/${architecture}`;

/**
 * Normalizes a platform to "os/arch[/variant]". Like Docker, it also accepts "arm64", "linux" and
 * "linux/aarch64".
 */
export function normalizePlatformName(text: string): string {
  const [os, arch = architecture, variant] =
    text.includes("/") || text === "linux" ? text.split("/") : ["linux", text];
  return formatPlatform({ os, architecture: arch, variant });
}

/** The values of --build-arg. */
export type BuildArgs = ReadonlyMap<string, string>;

/** Returns the predefined build arguments, which FROM can use without an ARG instruction. */
export function predefinedArguments(
  buildArgs: BuildArgs,
  platform: string = hostPlatform,
): Map<string, string> {
  const defaults = Object.entries({ BUILD: hostPlatform, TARGET: platform }).flatMap(
    ([side, value]) => {
      const [OS = "", ARCH = "", VARIANT = ""] = value.split("/");
      return Object.entries({ PLATFORM: value, OS, ARCH, VARIANT }).map(
        ([part, text]) => [side + part, text] as const,
      );
    },
  );
  return new Map(defaults.map(([name, value]) => [name, buildArgs.get(name) ?? value]));
}

/**
 * Applies an ARG instruction to `variables`.
 * @param globals the arguments from before the first FROM, which a stage gets only by declaring
 *   them again
 */
export function declareArguments(
  { rawArgs }: Instruction,
  variables: Map<string, string>,
  buildArgs: BuildArgs,
  globals: Variables,
): void {
  for (const [name, defaultValue] of quotedWords(rawArgs).map(nameAndValue)) {
    if (name === "") throw new Error("ARG names can not be blank");
    const value =
      buildArgs.get(name) ??
      (defaultValue === undefined ? globals.get(name) : expand(defaultValue, variables));
    if (value !== undefined) variables.set(name, value);
  }
}
