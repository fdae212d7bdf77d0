import { UsageError } from "../../api/options/usage-error.ts";

const FIELD = /\{([a-z][\w.]*)\}/g;

/**
 * An invalid setting. Its message names fields by their paths, which a command shows as flags or as
 * lines of a file.
 */
export class SpecError extends UsageError {
  readonly template: string;

  /** @param template has each field's path in braces: "{networking.mtu} 100: too small" */
  constructor(template: string) {
    super(template.replace(FIELD, "$1"));
    this.template = template;
  }

  /** @param nameOf returns undefined to leave the field in its braces */
  render(nameOf: (field: string) => string | undefined): string {
    return this.template.replace(FIELD, (text, field: string) => nameOf(field) ?? text);
  }
}
