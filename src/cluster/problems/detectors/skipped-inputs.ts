/** Sources and objects that daemons skip because one has crashed on them. */
import { objectInput, objectTitle } from '../../../api/objects/guarded-objects.ts';
import type { Problem } from '../../../machinery/diagnosis/problems.ts';
import type { StoreReader } from '../../../store/types.ts';
import { skippedSourceName } from '../../gitops/index.ts';
import type { StateDetector } from '../detector.ts';
import { type SkippedInput, skippedInputs } from '../skipped-inputs.ts';

export const skippedInputDetector: StateDetector = {
  name: 'skipped input',
  area: 'settings',
  resources: [],
  detect: ({ node: { store } }) => skippedInputs(store).flatMap((input) => problemsOf(input, store)),
};

function problemsOf(input: SkippedInput, store: StoreReader): Problem[] {
  const about = titleOf(input, store);
  if (about === undefined) return [];
  return [
    {
      id: `settings/skipped-input/${input.id.replace(/^\/registry\//, '')}`,
      name: 'InputSkipped',
      severity: 'critical',
      about,
      cause: `the daemon crashed repeatedly on ${about}, and skips it`,
      fix: `change or delete ${about}; after any change, and after an upgrade, it is tried again`,
      afterMs: 0,
    },
  ];
}

/** Undefined if the input has changed or is gone. */
function titleOf({ id, version }: SkippedInput, store: StoreReader): string | undefined {
  const record = store.get(id);
  if (record) return objectInput(record).version() === version ? objectTitle(record) : undefined;

  const name = skippedSourceName(store, id, version);
  return name && `the GitOps source ${name}`;
}
