/** Computes the commands that change haproxy's configuration without a reload, as far as possible. Pure. */
import type { HaproxyState } from './haproxy-config.ts';
import { type HaproxySettings, isCertificateList, poolOptions } from './haproxy-settings.ts';
import { type AssignedSpares, isSpare, namesMap } from './haproxy-spares.ts';

export interface Command {
  text: string;
  /** Matches the response of a successful command. */
  done: RegExp;
}

/** A reload is faster than more commands. Most of its time goes to certificates. */
const commandsMax = ({ certificates }: HaproxyState) => 500 + 10 * certificates.size;
/** A command must fit into haproxy's buffer. A longer certificate chain needs a reload. */
const pemBytesMax = 60 * 1024;
/** Other characters would need escaping. */
const plain = /^[\w.*:/|%~-]+$/;

export interface Changes {
  commands: Command[];
  /** Draining servers, removed when their last connection ends. */
  leaving: string[];
}

/** `leaving`: servers still draining from earlier changes. Undefined if haproxy must reload. */
export function changesBetween(
  before: HaproxyState,
  after: HaproxyState,
  leaving: ReadonlySet<string>,
  { dir }: Pick<HaproxySettings, 'dir'>,
): Changes | undefined {
  const listed = before.text === after.text ? newCertificates(before.files, after.files) : undefined;
  if (!listed || !sameTexts(before.backends, after.backends)) return undefined;
  const servers = serverChanges(before.servers, after, leaving);
  const commands = [...servers.commands];
  for (const [file, pem] of after.certificates) {
    if (before.certificates.get(file) === pem) continue;
    if (pem.length > pemBytesMax) return undefined;
    // An empty line ends the command's input.
    const name = `${dir}/${file}`;
    if (!before.certificates.has(file)) commands.push({ text: `new ssl cert ${name}`, done: /^New empty certificate store/ });
    commands.push({ text: `set ssl cert ${name} <<\n${pem.trimEnd()}\n`, done: /^Transaction (created|updated)/ });
    commands.push({ text: `commit ssl cert ${name}`, done: /Success!/ });
  }
  for (const { file, line } of listed) commands.push({ text: `add ssl crt-list ${dir}/${file} <<\n${line}\n`, done: /Success!/ });
  for (const [file, map] of after.maps) {
    const old = before.maps.get(file) ?? new Map<string, string>();
    for (const key of new Set([...old.keys(), ...map.keys()])) {
      const value = map.get(key);
      if (old.get(key) === value) continue;
      if (!plain.test(key)) return undefined;
      const verb = value === undefined ? 'del' : old.has(key) ? 'set' : 'add';
      commands.push({ text: `${verb} map ${dir}/${file} ${key} ${value ?? ''}`.trimEnd(), done: /^$/ });
    }
  }
  return commands.length > commandsMax(after) ? undefined : { commands, leaving: servers.leaving };
}

/** The lines added to certificate lists. Undefined if more has changed, or if they require client certificates. */
function newCertificates(
  before: HaproxyState['files'],
  after: HaproxyState['files'],
): { file: string; line: string }[] | undefined {
  if (before.size !== after.size) return undefined;
  const added: { file: string; line: string }[] = [];
  for (const [file, text] of after) {
    const old = before.get(file);
    if (old === text) continue;
    if (old === undefined || !isCertificateList(file)) return undefined;
    const known = new Set(old.split('\n'));
    const lines = text.split('\n');
    const own = lines.filter((line) => !known.has(line));
    if (lines.length - own.length !== known.size || !own.every((line) => /^\S+ [^[]+$/.test(line))) return undefined;
    added.push(...own.map((line) => ({ file, line })));
  }
  return added;
}

const sameTexts = (a: ReadonlyMap<string, string>, b: ReadonlyMap<string, string>) =>
  a.size === b.size && [...a].every(([file, text]) => b.get(file) === text);

export interface Reachable {
  state: HaproxyState;
  spares: AssignedSpares;
  /** Whether it serves exactly what was wanted, so that no reload is needed. */
  isComplete: boolean;
}

/** `state` with the wanted pods in the backends that it has. */
export function withServers(state: HaproxyState, wanted: HaproxyState['servers'], spares: AssignedSpares): HaproxyState {
  const servers = new Map(state.servers);
  for (const [name, own] of wanted) {
    const backend = spares.get(name) ?? name;
    if (!isSpare(name) && servers.has(backend)) servers.set(backend, own);
  }
  return { ...state, servers };
}

/** The part of `after` that can be applied without a reload: pods of known backends, and new backends if all are plain. */
export function reachableState(before: HaproxyState, after: HaproxyState, assigned: AssignedSpares): Reachable {
  const spares = new Map(assigned);
  const wanted = [...after.backends].filter(([name]) => !isSpare(name));
  const missing = wanted.filter(([name]) => !before.backends.has(name) && !spares.has(name));
  const taken = new Set(spares.values());
  const free = [...before.backends.keys()].filter((name) => isSpare(name) && !taken.has(name));
  const optionsIn = (state: HaproxyState, name: string) => state.serverOptions.get(name) ?? '';
  const freeByLines = Map.groupBy(free, (name) => before.backends.get(name));
  const found = missing.map(([name, lines]) => (optionsIn(after, name) ? undefined : freeByLines.get(lines)?.shift()));
  // All or none, since a path may be exposed without the backend that protects part of it.
  const isKnown = before.text === after.text && newCertificates(before.files, after.files) !== undefined;
  const fits = isKnown && found.every(Boolean);
  if (fits) for (const [index, [name]] of missing.entries()) spares.set(name, found[index]!);
  const nameOf = (name: string) => spares.get(name) ?? name;
  const withPods = withServers(before, after.servers, spares);
  if (!fits) return { state: withPods, spares, isComplete: false };

  const maps = [...after.maps].map(([file, map]) => {
    const entries = [...map].map(([key, to]): [string, string] => (file === namesMap ? [nameOf(key), to] : [key, nameOf(to)]));
    return [file, new Map(entries)] as const;
  });
  const isServed = ([name, lines]: [string, string]) =>
    before.backends.get(nameOf(name)) === lines && optionsIn(before, nameOf(name)) === optionsIn(after, name);
  const inUse = before.backends.size - free.length + missing.length;
  return {
    state: { ...withPods, files: after.files, certificates: after.certificates, maps: new Map(maps) },
    spares,
    isComplete: inUse === wanted.length && wanted.every(isServed),
  };
}

/** `default-server` does not apply here. */
const addition = (server: string, address: string, options = ''): Command => ({
  text: `add server ${server} ${address} ${poolOptions} ${options}`.trimEnd(),
  done: /^New server registered/,
});

/** The commands for backends that exist before and after the change. */
export function serverChanges(
  before: HaproxyState['servers'],
  { servers: after, serverOptions }: Pick<HaproxyState, 'servers' | 'serverOptions'>,
  leaving: ReadonlySet<string>,
): Changes {
  const changes: Changes = { commands: [], leaving: [] };
  const state = (server: string, to: string) => changes.commands.push({ text: `set server ${server} state ${to}`, done: /^$/ });
  for (const [backend, next] of after) {
    const old = before.get(backend);
    if (!old) continue;
    for (const address of next) {
      const server = `${backend}/${address}`;
      if (old.includes(address)) continue;
      if (!leaving.has(server)) changes.commands.push(addition(server, address, serverOptions.get(backend)));
      state(server, 'ready');
    }
    // Remove old servers after adding new ones, so that there is always one.
    for (const address of old) {
      if (next.includes(address)) continue;
      state(`${backend}/${address}`, 'maint');
      changes.leaving.push(`${backend}/${address}`);
    }
  }
  return changes;
}
