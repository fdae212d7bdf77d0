// Finds the stages that a build target depends on, and the images that they reference. This analysis never throws, even for an
// invalid or unsupported Dockerfile: the builder reports such errors later.
import { parseReference } from "../../api/rules/image-reference.ts";
import { type BuildArgs, declareArguments, fullPlatform, ownPlatform, predefinedArguments } from "./arguments.ts";
import { BLANKS, type Dockerfile, type Instruction } from "./dockerfile.ts";
import { expand } from "./words.ts";

/** A reference to an image in a Dockerfile. */
export interface ImageUse {
  instruction: Instruction;
  /** The reference as written in the instruction. */
  written: string;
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
function referencesOf({ name, flags, rest }: Instruction): string[] {
  if (name === "FROM") return rest.split(BLANKS, 1);
  return flags.flatMap(({ name, value = "" }) => (name === "from" ? value : name === "mount" ? (MOUNT_FROM.exec(value)?.[1] ?? []) : []));
}

/** Returns the instruction with the image reference `written` replaced. */
export function withImage(instruction: Instruction, written: string, image: string): Instruction {
  if (instruction.name === "FROM") return { ...instruction, rest: image + instruction.rest.slice(written.length) };
  const flags = instruction.flags.map((flag) => {
    if (!referencesOf({ ...instruction, flags: [flag] }).includes(written)) return flag;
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

/** The instructions of the stages that the target depends on, and the images that these stages reference. */
export function neededBy({ instructions }: Dockerfile, goal: BuildTarget): { instructions: Instruction[]; images: ImageUse[] } {
  const platform = fullPlatform(goal.platform || ownPlatform);
  const globals = predefinedArguments(goal.buildArgs, platform);
  // Once an ARG cannot be evaluated here, variable values are unreliable, so image references with variables are skipped.
  let areArgsKnown = true;
  const declare = (i: Instruction): boolean => {
    declareArguments(i, globals, goal.buildArgs, globals);
    return true;
  };
  const evaluate = (word: string): string => (areArgsKnown || !word.includes("$") ? (attempt(() => expand(word, globals)) ?? "") : "");
  const stages: Stage[] = [];
  for (const i of instructions) {
    if (i.name === "FROM") stages.push({ name: i.rest.split(BLANKS)[2]?.toLowerCase(), instructions: [] });
    if (stages.length > 0) stages.at(-1)!.instructions.push(i);
    else if (i.name === "ARG") areArgsKnown &&= attempt(() => declare(i)) ?? false;
  }
  // The loop also visits the stages that it adds.
  const needed = new Set(goal.target ? stages.filter(({ name }) => name === goal.target!.toLowerCase()) : stages.slice(-1));
  const images: ImageUse[] = [];
  for (const stage of needed)
    for (const instruction of stage.instructions)
      for (const written of referencesOf(instruction)) {
        const isFrom = instruction.name === "FROM";
        const name = isFrom ? evaluate(written) : written;
        const visible = isFrom ? stages.slice(0, stages.indexOf(stage)) : stages;
        const referencedStage = visible.find((s, index) => s.name === name.toLowerCase() || (!isFrom && String(index) === name));
        const platformFlag = evaluate(instruction.flags.find((flag) => flag.name === "platform")?.value ?? "");
        if (referencedStage !== undefined) needed.add(referencedStage);
        else if (name !== "scratch" && attempt(() => parseReference(name)))
          images.push({ instruction, written, name, platform: fullPlatform(platformFlag || platform) });
      }
  return { instructions: stages.flatMap((stage) => (needed.has(stage) ? stage.instructions : [])), images };
}
