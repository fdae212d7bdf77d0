/** A value in etcd that is not a valid object. It can still be replaced or deleted. */
export class InvalidValueError extends Error {
  override name = "InvalidValueError";
  readonly key: string;
  readonly problem: string;

  constructor(key: string, problem: string) {
    super(
      `invalid value of ${key} in etcd: ${problem}; apply or delete the resource with calicoctl`,
    );
    this.key = key;
    this.problem = problem;
  }
}
