import { labelValue, qualifiedName } from "../../api/names.ts";
import { splitPair } from "../../api/options/option.ts";
import { isReservedNodeLabel } from "../../api/rules/node-labels.ts";

export function checkLabelPair(key: string, value: string): void {
  const [problem] = [...qualifiedName(key), ...labelValue(value)];
  if (problem) throw new Error(problem);
}

/**
 * Throws for a KEY=VALUE that is not a valid label, or that NodeRestriction keeps a kubelet from
 * setting.
 */
export function checkNodeLabel(label: string): string {
  const [key, value] = splitPair(label);
  if (value === undefined) throw new Error("must be KEY=VALUE");
  checkLabelPair(key, value);
  if (isReservedNodeLabel(key))
    throw new Error(
      `a node may not give itself the label ${key}: set it with 'kubectl label node'`,
    );
  return label;
}
