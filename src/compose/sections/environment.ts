/** `environment`, `env_file`, `labels` and `annotations`. */

import { relative, resolve } from 'node:path';
import type { Container } from '../../machinery/kinds/types.ts';
import { isQualifiedName } from '../../machinery/values/names.ts';
import { valueBytes } from '../budget.ts';
import { ComposeError } from '../errors.ts';
import { isTraefikLabel } from '../names.ts';
import { readEnvFile, readRawEnvFile } from '../reading/env-file.ts';
import { requiredFile } from '../sources.ts';
import { isFalse, isText, itemsOf, longFormOf, pairsOf, stringOf, type Value, wordOf } from '../value.ts';
import { oncePerProject, oncePerService, reportKey, type Scope, scopesBeside } from './scope.ts';
import { isSecret, type SecretValues } from './secret-values.ts';

/** Kubernetes replaces `$(NAME)` in variables and commands, and turns `$$` into `$`. Docker does neither. */
export const literal = (text: string): string => text.replace(/\$(?=[$(])/g, '$$$$');

/** The text of a value in a mapping such as `environment`, if it has one. */
export function pairValue(scope: Scope, key: string, value: Value): string | undefined {
  if (!isText(value)) return stringOf(value);
  const { text, typed = text, isDate } = value;
  if (isDate) reportKey(scope, value, key, 'is kept as written, but Docker Compose would rewrite it as a timestamp; quote it');
  if (typed?.toLowerCase() !== text?.toLowerCase())
    reportKey(scope, value, key, 'is a YAML number and gets another spelling, as in Docker Compose; quote it to keep it');
  return typed;
}

/** Only values that are written in the Compose file stay in the pod template. */
export function environmentOf(scope: Scope, secrets: SecretValues): NonNullable<Container['env']> {
  const written = pairsOf(scope.fields.get('environment'));
  return environmentValuesOf(scope).map(({ name, value }) => {
    const own = written.get(name);
    const isWritten = own && isText(own) && own.text !== undefined && !own.hasVariable;
    return isWritten || scope.hasPlainValues ? { name, value: literal(value) } : secrets.variable(name, value);
  });
}

/** Whether a copy of this file belongs in a Secret, because it has variables. */
export function isSecretFile(scope: Scope, path: string): boolean {
  if (scope.hasPlainValues) return false;
  return path.endsWith('.env') || envFilePathsOf(scope).has(path);
}

const envFilePathsOf = oncePerProject((scope) => {
  const listed = scopesBeside(scope).flatMap(({ fields }) => itemsOf(fields.get('env_file')));
  return new Set([...scope.project.envFiles, ...listed.map((item) => envFilePathOf(scope, item))]);
});

const envFilePathOf = (scope: Scope, item: Value) => hostPathOf(scope, item, wordOf(longFormOf(item, 'path').get('path')) ?? '');

/** The variables as the container sees them. */
export const environmentValuesOf = oncePerService((scope): readonly { name: string; value: string }[] => {
  const { fields, project, sources, report } = scope;
  // A name without a value inherits from the caller's environment.
  const own = new Map(
    [...pairsOf(fields.get('environment'))].map(([name, value]) => {
      return [name, pairValue(scope, `environment.${name}`, value) ?? project.variables(name)];
    }),
  );
  const variables = (name: string) => project.variables(name) ?? own.get(name);
  const found = new Map<string, string>();
  for (const item of itemsOf(fields.get('env_file'))) {
    const fields = longFormOf(item, 'path');
    const path = envFilePathOf(scope, item);
    if (isFalse(fields.get('required')) && !sources.find(path)) continue;
    const bytes = requiredFile(sources, path, item.location);
    const format = wordOf(fields.get('format'));
    if (format !== undefined && format !== 'raw')
      throw new ComposeError(item.location, `unknown format "${format}": expected raw`);
    const source = {
      file: relative(project.directory, path),
      dir: item.location.dir,
      bytes,
      variables,
      report,
      budget: project.budget,
    };
    (format ? readRawEnvFile : readEnvFile)(source, found);
  }
  const all = [...new Map([...found, ...own])].flatMap(([name, value]) => (value === undefined ? [] : { name, value }));
  // A name alone can stand for a long value.
  for (const { value } of all) project.budget.spend(valueBytes + value.length, scope.location);
  return all;
});

/** Resolves a host path in `item` to an absolute path. */
export const hostPathOf = ({ sources }: Scope, item: Value, path: string): string =>
  resolve(
    item.location.dir,
    path.replace(/^~(?=\/|$)/, () => sources.environment.HOME ?? '~'),
  );

/** Docker labels allow any value; in Kubernetes only annotations do. */
export function annotationsOf(scope: Scope, secrets: SecretValues): Record<string, string> {
  const hidden = new Map<string, string>();
  const found = new Map<string, string>();
  for (const key of ['labels', 'annotations']) {
    for (const [name, value] of pairsOf(scope.fields.get(key))) {
      if (isTraefikLabel(name)) continue;
      if (isQualifiedName(name).length > 0) reportKey(scope, value, `${key}.${name}`, 'is ignored: not a valid annotation key');
      else if (key === 'labels' && isHiddenLabel(scope, name, value)) {
        hidden.set(name, stringOf(value));
        reportKey(
          scope,
          value,
          `labels.${name}`,
          'has a variable, so it is kept in a Secret; to show it on the pod, use annotations',
        );
      } else found.set(name, pairValue(scope, `${key}.${name}`, value) ?? '');
    }
  }

  if (hidden.size > 0) secrets.set('labels.json', JSON.stringify(Object.fromEntries(hidden)));
  return Object.fromEntries(found);
}

/** Kubernetes tools read keys with a prefix, such as `prometheus.io/port`. Anything may read one that running pods have. */
function isHiddenLabel(scope: Scope, name: string, value: Value): boolean {
  if (!isSecret(scope, value) || name.startsWith('kontiki.io/')) return false;
  if (!name.includes('/') && !scope.naming.hasPodAnnotation(scope.pod, name)) return true;

  reportKey(scope, value, `labels.${name}`, 'has a variable, and the role view can read it; if that is fine, use annotations');
  return false;
}
