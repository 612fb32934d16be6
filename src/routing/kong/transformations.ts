/** Reads Kong's request and response header plugins. Pure. */
import { asAuthority, asName, isName } from '../checked.ts';
import type { HeaderChange } from '../model.ts';
import { changeHeaders, type Draft, headerChange } from '../route-options.ts';
import { type Fields, fieldsIn, textIn, textsIn } from '../values.ts';

/** `NAME:VALUE` */
function parted(line: string): [name: string, value: string] {
  const [, name = '', value = ''] = /^([^:]*):*(.*)$/s.exec(line) ?? [];
  return [name.trim(), value.trim()];
}

/** Returns the reason if unsupported, or throws RoutingError. Source: Kong's documentation, "Request Transformer", order of execution. */
export function transform(config: Fields, draft: Draft, direction: 'request' | 'response'): string | undefined {
  const steps = ['remove', 'rename', 'replace', 'add', 'append'];
  const others = steps.flatMap((step) => Object.entries(fieldsIn(config[step])).filter(([part]) => part !== 'headers'));
  const unknown = others.find(([, value]) => (Array.isArray(value) ? value.length > 0 : value))?.[0];
  if (unknown) return `can only transform headers, not ${unknown}`;
  if (textIn(config.http_method)) return 'sets http_method, which is not supported';
  const changes: HeaderChange[] = [];
  const linesOf = (step: string) => textsIn(fieldsIn(config[step]).headers).map(parted);
  const set = (name: string, value: string, when: HeaderChange['when'] & string) =>
    changes.push({ ...headerChange('set', name, value), when });
  const remove = (name: string) => changes.push(headerChange('del', name));
  for (const [name] of linesOf('remove')) remove(name);
  for (const [name, next] of linesOf('rename')) {
    changes.push({ ...headerChange('set', next), from: asName(name) });
    remove(name);
  }
  for (const [name, value] of linesOf('replace')) {
    if (direction === 'response' || name.toLowerCase() !== 'host') set(name, value, 'present');
    else draft.backendOptions.host = asAuthority(value);
  }
  for (const [name, value] of linesOf('add')) set(name, value, 'missing');
  for (const [name, value] of linesOf('append')) changes.push(headerChange('add', name, value));
  const odd = changes.find(({ name, value }) => !isName(name) || value.includes('$('));
  if (odd) return `has an invalid name or value for header ${odd.name}`;
  changeHeaders(draft, direction, changes);
  return undefined;
}
