/**
 * Recognizes errors in the output of users' programs, of OCI runtimes, and in the kubelet's wording of probe failures. A symptom is
 * not yet a cause: the other files of this directory check it against the evidence. Pure.
 */

export type FileSymptom = { type: 'no-file' | 'denied' | 'read-only' | 'is-directory' | 'disk-full'; path?: string };
export type ConnectionSymptom = { type: 'unreachable'; host?: string; port?: number } | { type: 'unresolved'; host?: string };

export type Symptom =
  | FileSymptom
  | ConnectionSymptom
  | { type: 'no-program' | 'no-library' | 'no-module' | 'no-variable' | 'not-empty'; name: string }
  | { type: 'loose-mode' | 'wrong-owner' | 'initdb-denied' | 'unknown-option' | 'bad-config'; name: string }
  | { type: 'port-in-use' | 'port-denied' | 'foreign-address'; port?: number }
  | { type: 'bad-format'; path?: string }
  | { type: 'carriage-return' | 'login-failed' | 'untrusted' | 'heap-full' | 'not-permitted' }
  | { type: 'shm-full' | 'no-fork' | 'no-descriptors' | 'raw-network-denied' | 'locked' | 'data-incompatible' };

export const loopbacks = ['localhost', '127.0.0.1', '::1'];

/** Longer lines are cut, which also bounds the time that the patterns take. */
const lineLengthMax = 500;
/** An error that is followed by more lines than this did not end the process. Stack frames do not count. */
const linesMax = 4;
const stackFrame = /^\s|^[}\])]|^Node\.js v|^goroutine |^[\w./*()]+\(.*\)$|^npm (?:ERR|error)|^Require stack|^- \//;
const harmless =
  /\b(?:warn|warning|notice|debug|ignoring|ignored|skipping|optional|falling back|using defaults?)\b|(?:^|: )info: /i;
const failure = /error|exception|fatal|panic|invalid|fail/i;
const onlyExit = /exit|abort|shutting down|giving up|retrying|background on this error/i;

const variable = '["\'`$]?([A-Z][A-Z0-9_]{2,})["\'`]?';
const namedSymptoms: [type: Extract<Symptom, { name: string }>['type'], pattern: RegExp][] = [
  ['no-library', /(?:loading shared librar(?:y|ies:)|ImportError:) (\S+\.so[.\d]*)/],
  ['no-module', /(?:No module named|Cannot find (?:module|package)|cannot load such file --) '?([^\s'/.][^\s']*)/],
  ['no-program', /(?:sh|line \d+|: \d+|exec): ([^\s:]+): (?:command )?not found$/],
  ['no-program', /env: (?:can't execute )?['\u2018]?([^\s:'\u2019]+)['\u2019]?: No such file/],
  ['no-program', /exec: "([^"]+)": executable file not found/],
  ['no-program', /executable file `([^`]+)` not found/],
  ['no-variable', new RegExp(`${variable}:? (?:parameter (?:null or )?not set|unbound variable)`)],
  [
    'no-variable',
    new RegExp(`${variable} (?:env\\w* )?(?:var\\w* )?(?:is )?(?:not set|not defined|required|missing|must be set)`),
  ],
  ['no-variable', new RegExp(`(?:KeyError:|must specify|[Mm]issing (?:required )?env\\w*(?: var\\w*)?:?) ${variable}`)],
  ['not-empty', /directory "([^"]+)" exists but is not empty/],
  ['loose-mode', /"([^"]+)" has (?:invalid permissions|group or world access)/],
  ['loose-mode', /[Pp]ermissions (?:\d+ )?(?:for|on) ['"]?([^\s'"]+)['"]? are too open/],
  ['loose-mode', /file (\/\S+) must be accessible by owner only/],
  ['wrong-owner', /"([^"]+)" (?:has wrong ownership|must be owned by)/],
  ['initdb-denied', /could not change permissions of directory "([^"]+)": Operation not permitted/],
  [
    'unknown-option',
    /(?:(?:unknown|unrecogni[sz]ed|invalid|no such) (?:long |shorthand )?(?:flag|option|arguments?)|flag provided but not defined):? ['"`]?(-[\w.-]+)/i,
  ],
  ['bad-config', /\[emerg\].*(?:unknown directive|unexpected|invalid|not allowed here|not terminated).* in (\/\S+):\d+/],
  [
    'bad-config',
    /^(?=.*(?:pars(?:e|ing)\b|syntax error|unmarshal|yaml: line))[^/]*(\/[\w./-]+\.(?:ya?ml|json|toml|conf|cfg|ini))\b/i,
  ],
];

const unresolved = [
  /bad address '([\w.-]+)/,
  /(?:ENOTFOUND|EAI_AGAIN|UnknownHostException:) ([\w.-]+)/,
  /lookup ([\w.-]+)(?: on \S+)?: /,
  /(?:resolve host(?: address|name)?:?|translate host name|host not found in upstream|server host|can't resolve|server can't find|Failed to resolve|getaddrinfo for) ["'\u2018]?([\w.-]+)/,
];
/** The errors of getaddrinfo in glibc and musl. */
const lookupFailure = /Temporary failure in name resolution|Name or service not known|Name does not resolve/i;
const unreachable =
  /connection (?:to \S+ )?refused|ECONNREFUSED|ETIMEDOUT|timed out|i\/o timeout|no route to host|(?:can't|could not|failed to|unable to) connect/i;

const plainSymptoms = [
  ['carriage-return', /\\r'|\^M|\r'?: /],
  ['login-failed', /authentication failed|access denied for user|WRONGPASS|(?:invalid|wrong) (?:password|credentials|token)/i],
  ['untrusted', /signed by unknown authority|unable to get local issuer|PKIX path building failed/],
  ['shm-full', /shared memory segment.*no space left|insufficient shared memory/i],
  [
    'no-fork',
    /(?:can't|cannot) fork|fork:.*temporarily unavailable|create (?:new )?native thread|can't start new thread|pthread_create failed/i,
  ],
  ['no-descriptors', /too many open files|no file descriptors available|EMFILE/i],
  ['raw-network-denied', /(?:RTNETLINK|SIOC[A-Z]+|TUNSETIFF|iptables|\bping:).*(?:not permitted|permission denied)/i],
  [
    'locked',
    /(?:cannot|can't|could not|couldn't|unable to|failed to) (?:\w+ ){0,3}lock\b|\block\b.*(?:temporarily unavailable|already (?:exists|held)|held by)|(?:is|already) locked\b|DBPathInUse/i,
  ],
  ['data-incompatible', /database files are incompatible|downgrade is (?:only|not) supported|can't handle RDB format version/i],
  ['heap-full', /OutOfMemoryError: Java heap|heap out of memory/],
  ['not-permitted', /(?:chown|chmod|set[gu]id|setgroups|switching to).*operation not permitted/i],
] as const;

const bindSymptoms = [
  ['port-in-use', /address (?:already )?in use|EADDRINUSE/i],
  ['port-denied', /\b(?:bind|listen)\b[^/]*permission denied[^/]*$|permission denied.*could not bind/i],
  ['foreign-address', /\b(?:bind|listen)\b.*(?:cannot assign requested address|address not available)/i],
] as const;

const fileSymptoms = [
  ['bad-format', /exec format error|cannot execute binary file/i],
  ['read-only', /read-only file system/i],
  ['disk-full', /no space left on device|disk is full|disk quota exceeded/i],
  ['is-directory', /is a directory|EISDIR/i],
  ['denied', /permission denied/i],
  ['no-file', /no such file|nonexistent directory|cannot find module|unable to access jarfile/i],
] as const;

/** The error with which a log ends. An earlier one does not count if an unknown error follows it. */
export function lastSymptom(log: readonly string[]): Symptom | undefined {
  const all = log.map((line) => line.slice(0, lineLengthMax));
  const lines = all.filter((line) => !stackFrame.test(line)).slice(-linesMax);

  for (const [index, line] of [...lines.entries()].reverse()) {
    if (harmless.test(line)) continue;
    const symptom = symptomIn(line, lines[index - 1]);
    if (symptom?.type === 'unreachable' && !symptom.host) return { ...symptom, ...serverBelow(all, all.lastIndexOf(line)) };
    if (symptom) return symptom;
    if (repeatsHost(line, lines[index - 1], lines[index - 2])) continue;
    // The error may go on in an indented line.
    if (failure.test(line) && !onlyExit.test(line)) return namedSymptomIn(all[all.lastIndexOf(line) + 1] ?? '');
  }
  return undefined;
}

/** PostgreSQL's clients name their server in the two lines after the error. */
function serverBelow(log: readonly string[], index: number): ReturnType<typeof addressIn> {
  const text = log.slice(index + 1, index + 3).join(' ');
  const [, host, port] = /^\s+Is the server running on host "([^"]+)".* on port (\d+)/.exec(text) ?? [];
  return host ? { host, port: Number(port) } : {};
}

const errorLine =
  /\b(?:ERROR|FATAL|CRITICAL|PANIC)\b|level"?[=:] ?"?(?:error|fatal)|\[(?:error|crit|emerg)\]|^E\d{4} |(?:^error|Error|Exception):|^Traceback|HTTP\/[\d.]+"? 5\d\d\b/;

/** The errors of a program that keeps running, the latest first. `age`: the number of later lines that are not indented. */
export function errorsIn(log: readonly string[]): { line: string; index: number; age: number; symptom: Symptom | undefined }[] {
  const lines = log.flatMap((line, index) => (/^\s/.test(line) ? [] : { line: line.slice(0, lineLengthMax), index }));
  const errors = lines.flatMap(({ line, index }, at) => {
    const symptom = symptomIn(line, lines[at - 1]?.line);
    const isError = (symptom || errorLine.test(line)) && (!harmless.test(line) || failure.test(line));
    return isError ? { line, index, age: lines.length - 1 - at, symptom } : [];
  });
  return errors.reverse();
}

/** Whether the program itself takes the line for no error. */
export const isWarning = (line: string): boolean => harmless.test(line) || /^W\d{4} /.test(line);

/** Whether the line reports a refusal by the API server. */
export const isForbidden = (line: string): boolean => /forbidden|\b403\b/i.test(line) && !isWarning(line);

/** Whether the line names the server of the connection error before it, as a script does that reports its client's failure. */
function repeatsHost(line: string, error = '', beforeError = ''): boolean {
  const symptom = symptomIn(error, beforeError);
  if (symptom?.type !== 'unresolved' && symptom?.type !== 'unreachable') return false;

  const hosts = [symptom.host, /^connecting to ([\w.-]+)/i.exec(beforeError)?.[1]];
  return line.split(/[^\w.-]+/).some((word) => hosts.includes(word));
}

/** `before`: the previous line, in which some clients name their server. */
export function symptomIn(text: string, before = ''): Symptom | undefined {
  const line = text.slice(0, lineLengthMax);
  const typeIn = <T>(table: readonly (readonly [T, RegExp])[]) => table.find(([, pattern]) => pattern.test(line))?.[0];

  const plain = typeIn(plainSymptoms);
  // A lock file may also be unwritable.
  if (plain && (plain !== 'locked' || !typeIn(fileSymptoms))) return { type: plain };
  const named = namedSymptomIn(line);
  if (named) return named;
  const bind = typeIn(bindSymptoms);
  if (bind) return { type: bind, port: addressIn(line).port };

  const host = unresolved.map((pattern) => pattern.exec(line)?.[1]).find(Boolean);
  if (host) return { type: 'unresolved', host };
  if (lookupFailure.test(line)) return { type: 'unresolved', host: addressIn(line).host };
  if (unreachable.test(line))
    return { type: 'unreachable', ...addressIn(/^connecting to/i.test(before) ? `${before} ${line}` : line) };

  const file = typeIn(fileSymptoms);
  return file && { type: file, path: pathIn(line) };
}

function namedSymptomIn(line: string): Symptom | undefined {
  for (const [type, pattern] of namedSymptoms) {
    const [, name] = pattern.exec(line) ?? [];
    if (name) return { type, name };
  }
  return undefined;
}

function addressIn(line: string): { host?: string; port?: number } {
  const [, host, ownPort] =
    /(\b\d{1,3}(?:\.\d{1,3}){3}|::1\b)\]?(?::(\d+))?/.exec(line) ??
    /(?:\bto |\bat |server on |host=|\/\/)["']?([a-z][\w.-]*)(?::(\d+)|["']| port)/i.exec(line) ??
    [];
  const port = ownPort ?? /(?:\bport[ =]|::|\]:| :)(\d{2,5})\b/.exec(line)?.[1];
  return { host, port: port ? Number(port) : undefined };
}

/** The last one, since a line may begin with the path of the program that wrote it. */
function pathIn(line: string): string | undefined {
  const quoted = [...line.matchAll(/\s['"\u2018`]([\w./@+-]+)['"\u2019`]/g)].at(-1)?.[1];
  const beforeError = /\s([\w@+-]*[./][\w./@+-]+): [A-Za-z][a-z-]* /.exec(line)?.[1];
  return quoted ?? beforeError ?? [...line.matchAll(/\s(\.?\/[\w./@+-]+)/g)].at(-1)?.[1];
}

export type ProbeSymptom = { type: 'status'; status: number } | { type: 'refused' | 'timeout' | 'plain-http' };

export function probeSymptom(response: string): ProbeSymptom | undefined {
  const [, status] = /statuscode: (\d+)/.exec(response) ?? [];
  if (status) return { type: 'status', status: Number(status) };
  if (/HTTP response to HTTPS client/.test(response)) return { type: 'plain-http' };
  if (/connection refused|failed to connect/.test(response)) return { type: 'refused' };
  return /deadline exceeded|timed out|timeout/.test(response) ? { type: 'timeout' } : undefined;
}

/** Whether the runtime failed while it set up the mounts, before it looked for the program. */
export const isMountError = (text: string): boolean =>
  /\bmount|\bcreat(?:e|ing) `|mkdir|not a directory|read-only file system/i.test(text);
