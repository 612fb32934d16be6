/** Applies the fix of a response, and sees the subject work. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as assert from 'uvu/assert';
import type { Ingress } from '../../../src/machinery/kinds/kind-types.ts';
import type { KubeObject, Pod } from '../../../src/machinery/kinds/types.ts';
import * as r from '../../../src/machinery/resources/resources.ts';
import type { WhyResponse } from '../../../src/why/index.ts';
import { isReady } from '../../support/api-objects.ts';
import { runCommand } from './changes.ts';
import type { MistakeCluster } from './cluster.ts';
import { hostOf, namespace, success } from './objects.ts';
import { repairOf } from './repairs.ts';

/** A container that fails at its start is Ready for a moment. A liveness probe of the cases gives up after 9 s. */
const steadyMs = { plain: 3_000, probed: 12_000 };

/** The response must have the fix that its case applies, and no other. A command must be run as it is. */
export function assertRepairable(subject: KubeObject, { remedies = [], text }: WhyResponse): void {
  const repair = repairOf(subject.metadata.name);
  assert.equal([...new Set(remedies.map(({ code }) => code))], repair ? [repair.code] : [], text);
  assert.is(repair?.apply === runCommand, remedies[0]?.command !== undefined, text);
}

/** `request`: the path, and curl's options, for an Ingress. */
export async function repair(lab: MistakeCluster, subject: KubeObject, response: WhyResponse, request = ['/']): Promise<void> {
  const { kind, metadata } = subject;
  const { values = {}, command } = response.remedies?.[0] ?? {};
  await repairOf(metadata.name)?.apply({ lab, subject, values, command });

  await lab.eventually(`${kind}/${metadata.name} to work after its fix`, async () => {
    const isWorking = await works(lab, subject, request);
    const { causes, remedies, text } = await lab.why(`${kind}/${metadata.name}`, 'administrator');
    if (!isWorking || causes?.length || remedies?.length) throw new Error(text);
    return true;
  });
}

async function works(lab: MistakeCluster, subject: KubeObject, request: readonly string[]): Promise<boolean> {
  const { name } = subject.metadata;
  if (subject.kind === 'Ingress') return isServed(lab, subject as Ingress, request);
  if (subject.kind === 'Service') {
    return (await lab.ok(['exec', 'pod/visitor', '-n', namespace, '--', 'wget', '-qO-', `http://${hostOf(name)}/`])) === 'hello';
  }

  const { items } = await lab.request((client) => client.list(r.pods, { namespace, labelSelector: `app=${name}` }));
  const [pod] = items;
  if (!pod || items.length > 1 || pod.metadata.deletionTimestamp) return false;
  if (pod.status?.phase === 'Succeeded') return true;
  if (subject.kind === 'Job' || !isSteady(pod)) return false;

  const reportsSuccess = pod.spec?.containers[0]?.command?.at(-1)?.includes(success);
  return !reportsSuccess || (await lab.ok(['logs', pod.metadata.name, '-n', namespace])).includes(success);
}

function isSteady(pod: Pod): boolean {
  const wantedMs = pod.spec?.containers[0]?.livenessProbe ? steadyMs.probed : steadyMs.plain;
  const statuses = pod.status?.containerStatuses ?? [];
  return (
    Boolean(isReady(pod)) && statuses.every(({ state }) => Date.now() - Date.parse(state?.running?.startedAt ?? '') >= wantedMs)
  );
}

/** With TLS, curl verifies the certificate's host and dates. */
async function isServed(lab: MistakeCluster, { metadata: { name }, spec }: Ingress, [path, ...options]: readonly string[]) {
  const [scheme, port] = spec?.tls ? ['https', 443] : ['http', 80];
  if (spec?.tls) {
    const { data = {} } = await lab.request((client) => client.get(r.secrets, name, { namespace }));
    const file = join(lab.dir, `${name}.crt`);
    writeFileSync(file, data['tls.crt'] ?? '', 'base64');
    options.push('--cacert', file);
  }

  const local = ['--noproxy', '*', '--resolve', `${name}.test:${port}:127.0.0.1`];
  const status = await lab.on(
    '1',
    'curl',
    '-sSo/dev/null',
    '-w%{http_code}',
    ...local,
    ...options,
    `${scheme}://${name}.test${path}`,
  );
  return status === '200';
}
