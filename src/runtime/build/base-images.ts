// Finds the stages that a build target depends on, and the images that they reference. This
// analysis never throws, even for an invalid or unsupported Dockerfile: the builder reports such
// errors later.
import { parseReference } from "../../api/rules/image-reference.ts";
import {
  type BuildArgs,
  declareArguments,
  hostPlatform,
  normalizePlatformName,
  predefinedArguments,
} from "./arguments.ts";
import { type Dockerfile, type Instruction, WHITESPACE } from "./dockerfile.ts";
import { expand } from "./words.ts";

/** A reference to an image in a Dockerfile. */
export interface ImageUse {
  instruction: Instruction;
  /** The reference as written in the instruction. */
  rawReference: string;
  /** The reference after variable expansion. */
  name: string;
  /** Such as "linux/arm64". */
  platform: string;
}

interface Stage {
  name: string | undefined;
  instructions: Instruction[];
}

const MOUNT_FROM = /(?<=^|,)from=([^,]+)/;

function attempt<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch {
    // The syntax is invalid, or only another builder supports it.
    return undefined;
  }
}

/** The stages or images that an instruction names, as written. */
function referencesOf({ name, flags, rawArgs }: Instruction): string[] {
  if (name === "FROM") return rawArgs.split(WHITESPACE, 1);
  return flags.flatMap(({ name, value = "" }) =>
    name === "from" ? value : name === "mount" ? (MOUNT_FROM.exec(value)?.[1] ?? []) : [],
  );
}

/** Returns the instruction with the image reference `rawReference` replaced. */
export function withImage(
  instruction: Instruction,
  rawReference: string,
  image: string,
): Instruction {
  if (instruction.name === "FROM")
    return { ...instruction, rawArgs: image + instruction.rawArgs.slice(rawReference.length) };
  const flags = instruction.flags.map((flag) => {
    if (!referencesOf({ ...instruction, flags: [flag] }).includes(rawReference)) return flag;
    const value = flag.name === "from" ? image : flag.value!.replace(MOUNT_FROM, `from=${image}`);
    return { ...flag, value, text: `--${flag.name}=${value.replace(/[\s"'\\]/g, "\\$&")}` };
  });
  return { ...instruction, flags };
}

export interface BuildTarget {
  buildArgs: BuildArgs;
  /** From --target and --platform. */
  target?: string;
  platform?: string;
}

/**
 * The instructions of the stages that the target depends on, and the images that these stages
 * reference.
 */
export function targetDependencies(
  { instructions }: Dockerfile,
  goal: BuildTarget,
): { instructions: Instruction[]; images: ImageUse[] } {
  const platform = normalizePlatformName(goal.platform || hostPlatform);
  const globals = predefinedArguments(goal.buildArgs, platform);
  // Once an ARG cannot be evaluated here, variable values are unreliable, so image references with
  // variables are skipped.
  let areArgsKnown = true;
  const declare = (i: Instruction): boolean => {
    declareArguments(i, globals, goal.buildArgs, globals);
    return true;
  };
  const evaluate = (word: string): string =>
    areArgsKnown || !word.includes("$") ? (attempt(() => expand(word, globals)) ?? "") : "";
  const stages: Stage[] = [];
  for (const i of instructions) {
    if (i.name === "FROM")
      stages.push({ name: i.rawArgs.split(WHITESPACE)[2]?.toLowerCase(), instructions: [] });
    if (stages.length > 0) stages.at(-1)!.instructions.push(i);
    else if (i.name === "ARG") areArgsKnown &&= attempt(() => declare(i)) ?? false;
  }
  // The loop also visits the stages that it adds.
  const needed = new Set(
    goal.target
      ? stages.filter(({ name }) => name === goal.target!.toLowerCase())
      : stages.slice(-1),
  );
  const images: ImageUse[] = [];
  for (const stage of needed)
    for (const instruction of stage.instructions)
      for (const rawReference of referencesOf(instruction)) {
        const isFrom = instruction.name === "FROM";
        const name = isFrom ? evaluate(rawReference) : rawReference;
        const visible = isFrom ? stages.slice(0, stages.indexOf(stage)) : stages;
        const referencedStage = visible.find(
          (s, index) => s.name === name.toLowerCase() || (!isFrom && String(index) === name),
        );
        const platformFlag = evaluate(
          instruction.flags.find((flag) => flag.name === "platform")?.value ?? "",
        );
        if (referencedStage !== undefined) needed.add(referencedStage);
        else if (name !== "scratch" && attempt(() => parseReference(name)))
          images.push({
            instruction,
            rawReference,
            name,
            platform: normalizePlatformName(platformFlag || platform),
          });
      }
  return {
    instructions: stages.flatMap((stage) => (needed.has(stage) ? stage.instructions : [])),
    images,
  };
}
