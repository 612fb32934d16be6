/** Mistakes in a container's variables, and configuration that has changed since it started. No value appears in a response. */

import { nearest } from '../../lib/text/nearest.ts';
import { remedy } from '../../machinery/diagnosis/advice.ts';
import * as r from '../../machinery/resources/resources.ts';
import { listed } from '../../machinery/values/words.ts';
import { type Cause, cause } from '../explanation.ts';
import { restartRemedy } from './restart.ts';
import { commandLineOf, type Subject } from './subject.ts';

export function missingVariable({ evidence, container }: Subject, name: string): Cause | undefined {
  const env = evidence.process?.env;
  const mayBeSet = env ? env[name] : container.envFrom?.length || container.env?.some((one) => one.name === name);
  if (mayBeSet) return undefined;

  const similar = nearest(
    name,
    Object.keys(env ?? {}).filter((other) => other !== name),
  );
  const why = `it needs the variable ${name}, which has no value${similar ? `; it has ${similar}` : ''}`;
  return cause(
    'variable-missing',
    why,
    remedy('set-variable', `set ${name} in the env of container ${container.name}`, { name }),
  );
}

export function trailingNewline({ evidence }: Subject): Cause | undefined {
  const variables = Object.entries(evidence.process?.env ?? {});
  const [name] = variables.find(([name, value]) => /pass|pwd|secret|token|key|user/i.test(name) && /^.+\r?\n$/.test(value)) ?? [];
  if (!name) return undefined;

  const why = `its login is refused, and the value of ${name} ends with a newline`;
  return cause(
    'trailing-newline',
    why,
    remedy('strip-newline', 'store the value without the newline: use stringData, or echo -n before base64'),
  );
}

/** Finds a value that the last lines of the log quote, and that the user did not mean to pass. */
export function unintendedValue(subject: Subject): Cause | undefined {
  const { container, evidence } = subject;
  const output = evidence.log?.slice(-3).join('\n') ?? '';
  const words = commandLineOf(container);
  const hasShell = words.some((word) => /^-[a-z]*c[a-z]*$/.test(word));
  const texts = [...(hasShell ? [] : words), ...(container.env ?? []).map(({ value = '' }) => value)];

  for (const [written, name] of texts.join('\n').matchAll(/\$[{(]?([A-Z_][A-Z0-9_]+)[})]?/g)) {
    if (!output.includes(written)) continue;
    const fix = written.startsWith('$(')
      ? `define ${name} in env, before its use`
      : remedy('expand-without-shell', `write $(${name}), which needs no shell`, { name: name! });
    return cause('variable-not-expanded', `the program gets ${written} as literal text`, fix);
  }

  for (const [name, value] of serviceLinks(subject)) {
    if (!output.includes(value)) continue;
    const why = `the program rejects ${name}, which is set to a URL because a Service has that name`;
    return cause('service-link', why, `set ${name} yourself, or set enableServiceLinks to false`);
  }
  return undefined;
}

function serviceLinks({ evidence }: Subject): [name: string, value: string][] {
  const env = evidence.process?.env ?? {};
  return Object.entries(env).filter(
    ([name, value]) => name.endsWith('_PORT') && env[name.replace(/PORT$/, 'SERVICE_HOST')] && value.startsWith('tcp://'),
  );
}

/** No cause, since the error does not say which variable the program has read. */
export function serviceLinkNotes(subject: Subject): string[] {
  const names = serviceLinks(subject).flatMap(([name]) => (name === 'KUBERNETES_PORT' ? [] : name));
  const rejectsPort = subject.evidence.log?.some((line) => /\bport\b/i.test(line) && /\bNaN\b/.test(line));
  if (!rejectsPort || names.length === 0) return [];

  const seen = `its log shows a port that is no number, and Services set ${listed(names)} to a URL`;
  return [`${seen}; if the program reads its port there, set enableServiceLinks to false`];
}

export async function changedConfiguration(subject: Subject): Promise<Cause | undefined> {
  const { env, outdatedMounts = [] } = subject.evidence.process ?? {};
  const present = env ? await referencedValues(subject) : [];
  const variables = [...present].flatMap(([name, value]) => (env?.[name] === value ? [] : name));

  const changed = [...variables, ...outdatedMounts];
  if (changed.length === 0) return undefined;
  const why = `the ConfigMap or Secret behind ${listed(changed)} has changed since container ${subject.container.name} started; variables and subPath mounts are not updated`;
  return cause('config-changed', why, restartRemedy(subject.pod));
}

/** The variables that the container would get from ConfigMaps and Secrets now, as far as the caller may know. */
async function referencedValues({ pod, container, sources }: Subject): Promise<Map<string, string>> {
  const { namespace } = pod.metadata;
  const dataOf = async (configMap: string | undefined, secret: string | undefined) => {
    if (configMap) return (await sources.find(r.configMaps, namespace, configMap))?.data;
    const data = secret ? (await sources.find(r.secrets, namespace, secret))?.data : undefined;
    return data && Object.fromEntries(Object.entries(data).map(([key, text]) => [key, Buffer.from(text, 'base64').toString()]));
  };

  const values = new Map<string, string>();
  for (const { prefix = '', configMapRef, secretRef } of container.envFrom ?? []) {
    const data = await dataOf(configMapRef?.name, secretRef?.name);
    // An unreadable source may override any earlier one.
    if (!data) values.clear();
    for (const [key, value] of Object.entries(data ?? {})) values.set(prefix + key, value);
  }
  for (const { name, valueFrom } of container.env ?? []) {
    const { configMapKeyRef, secretKeyRef } = valueFrom ?? {};
    const value = (await dataOf(configMapKeyRef?.name, secretKeyRef?.name))?.[(configMapKeyRef ?? secretKeyRef)?.key ?? ''];
    if (value === undefined) values.delete(name);
    else values.set(name, value);
  }

  // With a binary value, the variables reach the process in another form.
  return [...values.values()].some((value) => value.includes('\ufffd')) ? new Map() : values;
}
