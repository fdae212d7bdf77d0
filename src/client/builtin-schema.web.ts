// A page shares a resource's definition for its type. The schemas would double the page's size.

/** Accepts any value. */
export const builtinSchema = (name: string): Record<string, unknown> => ({
  description: `A ${name}. This CRD was made by kubun's web build, and does not validate it.`,
  "x-kubernetes-preserve-unknown-fields": true,
});
