/**
 * Computes a container's environment from image, services, envFrom and env, expanding `$(NAME)` from earlier variables. Pure: referenced
 * objects come from functions.
 */

import { join } from 'node:path';
import { ownProperty } from '../../lib/collections/own-property.ts';
import { about } from '../../machinery/diagnosis/findings.ts';
import type { ConfigMap, Container, Pod, Secret } from '../../machinery/kinds/types.ts';
import { isEnvVarName } from '../../machinery/values/names.ts';
import { AgentError } from '../errors.ts';
import { type FieldValues, podField, resourceField } from '../pod-facts/pod-fields.ts';
import { type EnvFile, parseEnvFile } from './env-file.ts';
import { ExpansionBudget, expandVariables } from './expand.ts';
import { rawText, withoutNul } from './raw-text.ts';

export interface EnvSources {
  configMap(name: string): ConfigMap | undefined;
  secret(name: string): Secret | undefined;
}

export interface EnvInput {
  pod: Pod;
  container: Container;
  /** `NAME=value` entries of the image. */
  imageEnv: readonly string[];
  hostname: string;
  sources: EnvSources;
  values: FieldValues;
  /** The text of a file in a volume; undefined: there is none. Those that the container's variables name are read before. */
  file(volume: string, path: string): string | undefined;
  /** Service variables and the like, which the pod's own variables override. */
  links: ReadonlyMap<string, string>;
}

export interface Environment {
  /** The variables in order of first appearance. */
  variables: Map<string, string>;
  /** Keys of envFrom sources that are not valid variable names: skipped, and reported in an event. */
  skipped: string[];
}

const defaultPath = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/** AgentError 'ContainerConfig' when an object or key that is not optional is missing, a value holds a NUL, or all are too large. */
export function containerEnvironment(input: EnvInput): Environment {
  const variables = new Map<string, string>([
    ['PATH', defaultPath],
    ['HOSTNAME', input.hostname],
  ]);
  for (const line of input.imageEnv) {
    const at = line.indexOf('=');
    if (at > 0) variables.set(line.slice(0, at), line.slice(at + 1));
  }
  if (input.container.tty && !variables.has('TERM')) variables.set('TERM', 'xterm');
  for (const [name, value] of input.links) variables.set(name, value);
  // Expansion uses variables of the pod and its services, but not those of the image.
  const known = new Map(input.links);
  const skipped: string[] = [];
  const budget = new ExpansionBudget();
  const files = new Map<string, EnvFile>();
  for (const [name, value] of fromSources(input, skipped, budget)) {
    known.set(name, value);
    variables.set(name, value);
  }
  for (const variable of input.container.env ?? []) {
    const value = variable.valueFrom
      ? valueFrom(input, variable.valueFrom, files)
      : expandVariables(variable.value ?? '', known, budget);
    if (value === undefined) continue;
    if (variable.valueFrom) budget.spend(value);
    known.set(variable.name, value);
    variables.set(variable.name, value);
  }
  // For example, variables from the pod spec.
  for (const [name, value] of variables) withoutNul(value, `variable ${name}`);
  return { variables, skipped };
}

function* fromSources(input: EnvInput, skipped: string[], budget: ExpansionBudget): Generator<[string, string]> {
  for (const source of input.container.envFrom ?? []) {
    const ref = source.configMapRef ?? source.secretRef;
    if (!ref) continue;
    const { data, label, text } = sourceOf(input, source.configMapRef ? 'ConfigMap' : 'Secret', ref);
    for (const [key, value] of Object.entries(data ?? {})) {
      const name = budget.spend((source.prefix ?? '') + key);
      if (isEnvVarName(name).length) skipped.push(name);
      else yield [name, withoutNul(budget.spend(text(value)), `key ${key} of ${label}`)];
    }
  }
}

type ValueFrom = NonNullable<NonNullable<Container['env']>[number]['valueFrom']>;

/** `files`: those that are parsed already, by volume and path. */
function valueFrom(input: EnvInput, from: ValueFrom, files: Map<string, EnvFile>): string | undefined {
  const ref = from.configMapKeyRef ?? from.secretKeyRef;
  if (ref) {
    const { name = '', key, optional } = ref;
    const kind = from.configMapKeyRef ? 'ConfigMap' : 'Secret';
    const { data, label, text } = sourceOf(input, kind, ref);
    const value = ownProperty(data, key);
    if (value === undefined && !optional) throw keyMissing(key, kind, label, name);
    return value && withoutNul(text(value), `key ${key} of ${label}`);
  }
  if (from.fileKeyRef) {
    const { volumeName, path, key, optional } = from.fileKeyRef;
    const id = join(volumeName, path);
    const file = files.getOrInsertComputed(id, () => parseEnvFile(input.file(volumeName, path) ?? ''));
    const value = file.values.get(key);
    if (value === undefined && file.problem) throw new AgentError('ContainerConfig', `file ${path}: ${file.problem}`);
    if (value === undefined && !optional) {
      throw keyMissing(key, 'file', `file ${path} of volume ${volumeName}`, path);
    }
    return value;
  }
  if (from.fieldRef) return podField(input.pod, from.fieldRef.fieldPath, input.values);
  if (from.resourceFieldRef) return resourceField(input.pod, input.container, from.resourceFieldRef, input.values);
  return undefined;
}

/** A referenced object's data, its name for messages, and the function that decodes its values. */
function sourceOf({ pod, sources }: EnvInput, kind: 'ConfigMap' | 'Secret', ref: { name?: string; optional?: boolean }) {
  const { name = '', optional } = ref;
  const { namespace = '' } = pod.metadata;
  const object = kind === 'Secret' ? sources.secret(name) : sources.configMap(name);
  if (!object && !optional) {
    const finding = about({ type: 'missing', kind, name, namespace });
    throw new AgentError('ContainerConfig', `${kind.toLowerCase()} "${name}" not found`, finding);
  }
  const text = (value: string) => (kind === 'Secret' ? rawText(Buffer.from(value, 'base64')) : value);
  return { data: object?.data, label: `${kind} ${namespace}/${name}`, text };
}

function keyMissing(key: string, kind: string, sourceLabel: string, name: string): AgentError {
  const finding = about({ type: 'key-missing', kind, name, key });
  return new AgentError('ContainerConfig', `couldn't find key ${key} in ${sourceLabel}`, finding);
}
