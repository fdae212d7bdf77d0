/** @jsxImportSource preact */
// `kubectl rollout undo`. Import it lazily, as it needs the YAML library.

import { useLayoutEffect, useState } from "preact/hooks";
import { encodeYaml } from "../../../api/codec/yaml.ts";
import type * as apps from "../../../api/gen/apps/v1.ts";
import { useRevisions } from "../client/workloads.ts";
import { DiffView } from "../ui/diff-view.tsx";
import { Alert, timeAgo } from "../ui/parts.tsx";
import { type ActionProps, patchObject } from "./action.ts";
import { Confirm } from "./dialog.tsx";

/** The fields that a rollback replaces. */
const replacedFields = ["spec.template", "metadata.annotations"];

const yamlOf = (annotations: object | undefined, template: object): string =>
  encodeYaml({
    annotations: Object.keys(annotations ?? {}).length > 0 ? annotations : undefined,
    template,
  });

export function RollBack(action: ActionProps) {
  const { value, problem } = useRevisions(action.kind, action.object);
  const earlier = value?.slice(1) ?? [];
  // The first suggestion is kept as the choice, so that a new revision cannot move it. A record's
  // UID stays, also when a rollback gives it another number.
  const [selected, setSelected] = useState<string>();
  const suggested = earlier[0]?.record.metadata.uid;
  useLayoutEffect(() => setSelected((before) => before ?? suggested), [suggested]);
  const revision = earlier.find(({ record }) => record.metadata.uid === selected);
  const { metadata, spec } = action.object as apps.Deployment;
  const run = () =>
    patchObject(
      action,
      revision!.undoPatch,
      `Rollback to revision ${revision!.number} started.`,
      replacedFields,
    );
  return (
    <Confirm action={action} run={run} isSubmitDisabled={!revision}>
      <Alert of={problem} />
      {value && earlier.length === 0 && <p>There is no earlier revision.</p>}
      {earlier.length > 0 && (
        <fieldset class="options">
          <legend>The current revision is {value![0]!.number}. Return to:</legend>
          {earlier.map(({ number, images, changeCause, record }) => (
            <label key={number}>
              <input
                type="radio"
                name="revision"
                checked={number === revision?.number}
                onChange={() => setSelected(record.metadata.uid)}
              />
              <span>
                Revision {number} <small>{timeAgo(record.metadata.creationTimestamp)}</small>
                <code>{images.join(", ")}</code>
                <small>{changeCause}</small>
              </span>
            </label>
          ))}
        </fieldset>
      )}
      {revision && (
        <DiffView
          before={yamlOf(metadata.annotations, spec.template)}
          after={yamlOf(revision.annotations ?? metadata.annotations, revision.template)}
        />
      )}
    </Confirm>
  );
}
