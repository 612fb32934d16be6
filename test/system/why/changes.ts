import * as assert from 'uvu/assert';
import type { Remedy } from '../../../src/machinery/diagnosis/advice.ts';
import type { Deployment, KubeObject, Pod } from '../../../src/machinery/kinds/types.ts';
import { unless } from '../../../src/machinery/values/status.ts';
import { create, resourceOf, when } from '../../support/api-objects.ts';
import { kubectlFile } from '../../support/kubectl-versions.ts';
import { execute, type Lab } from '../../support/lab.ts';
import type { MistakeCluster } from './cluster.ts';
import { namespace } from './objects.ts';

type Values = NonNullable<Remedy['values']>;
type Fields = object | ((values: Values) => object);

/** `subject`: the object that `why` was asked about, as the user wrote it. */
export type Apply = (context: {
  lab: MistakeCluster;
  subject: KubeObject;
  values: Values;
  command: string | undefined;
}) => Promise<unknown>;

export async function runCommand({ lab, command = 'false' }: { lab: Lab; command: string | undefined }): Promise<void> {
  const env = { ...lab.asAdministrator, HOME: lab.dir, KUBECTL: kubectlFile() };
  const { code, stderr } = await execute('sh', ['-ec', `kubectl() { "$KUBECTL" "$@"; }\n${command}`], { env });
  assert.is(code, 0, stderr);
}

export const kubectl =
  (words: (values: Values) => string[]): Apply =>
  ({ lab, values }) =>
    lab.ok([...words(values), '-n', namespace]);

export const steps =
  (...all: Apply[]): Apply =>
  async (context) => {
    for (const apply of all) await apply(context);
  };

export const created =
  (make: (values: Values) => KubeObject): Apply =>
  ({ lab, values }) =>
    create(lab, make(values));

export const replaced =
  (make: (values: Values) => KubeObject): Apply =>
  ({ lab, values }) =>
    replace(lab, make(values));

export async function remove(lab: Lab, object: KubeObject): Promise<void> {
  const [resource, { name }] = [resourceOf(object), object.metadata];
  await lab.request((client) =>
    unless('NotFound', client.delete(resource, name, { namespace, propagationPolicy: 'Foreground' })),
  );
  await when(lab, resource, name, (found) => !found, namespace);
}

async function replace(lab: Lab, object: KubeObject): Promise<void> {
  await remove(lab, object);
  await create(lab, object);
}

/** Recreates the subject with another pod spec. A pod that succeeds stays so, for the test to see. */
export const changed =
  (change: (spec: NonNullable<Pod['spec']>, values: Values) => unknown): Apply =>
  ({ lab, subject, values }) => {
    const copy = structuredClone(subject);
    const spec = copy.kind === 'Pod' ? (copy as Pod).spec! : (copy as Deployment).spec!.template.spec!;
    if (copy.kind === 'Pod') spec.restartPolicy = 'OnFailure';
    change(spec, values);
    return replace(lab, copy);
  };

const fieldsOf = (fields: Fields, values: Values): object => (typeof fields === 'function' ? fields(values) : fields);

/** Also spares the wait for the back-off of a crash loop. */
export const restarted = changed(() => undefined);
export const inPod = (fields: Fields): Apply => changed((spec, values) => Object.assign(spec, fieldsOf(fields, values)));
export const inContainer = (fields: Fields): Apply =>
  changed((spec, values) => Object.assign(spec.containers[0]!, fieldsOf(fields, values)));

export const inSpec =
  (fields: Fields): Apply =>
  ({ lab, subject, values }) =>
    replace(lab, { ...subject, spec: { ...(subject as Pod).spec, ...fieldsOf(fields, values) } } as KubeObject);
