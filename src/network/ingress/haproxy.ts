/**
 * Runs haproxy on this node. Changes are applied by socket commands or by a reload, which drops no connections. The process
 * outlives the agent, and is replaced after an upgrade. Its files are only in memory, since they contain private keys.
 */

import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { get, type IncomingMessage } from 'node:http';
import { connect } from 'node:net';
import { dirname, join } from 'node:path';
import { text as readAll } from 'node:stream/consumers';
import { getCACertificates } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { HostError } from '../../host/errors.ts';
import type { Executor } from '../../host/executor.ts';
import { readOptional, writeReplacing } from '../../host/linux/durable-file.ts';
import { mountUnswappable } from '../../host/linux/executor/system-calls.ts';
import { mountsBelow } from '../../host/linux/file-systems/mounts.ts';
import { DetachedProcess, versionOf } from '../../host/linux/processes/detached-process.ts';
import { isAlive, parentOf, processStart, signalProcess } from '../../host/linux/processes/process-identity.ts';
import { usableMemoryHere } from '../../host/linux/usable-memory.ts';
import { poll } from '../../lib/async/poll.ts';
import { waitAtMost } from '../../lib/async/promises.ts';
import { ignoring } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logging/logger.ts';
import { trustSystemCas } from '../../lib/net/system-trust.ts';
import { type Clock, delay } from '../../lib/time/clock.ts';
import { boundLog } from './access-log.ts';
import type { ProxyReport } from './failed-requests.ts';
import { type Command, changesBetween, reachableState, serverChanges, withServers } from './haproxy-changes.ts';
import { type HaproxyState, mapText, wholeText } from './haproxy-config.ts';
import { alertsIn, configErrorOf } from './haproxy-config-check.ts';
import { cryptArguments, cryptProgram } from './haproxy-passwords.ts';
import { findHaproxy, runsInstalled } from './haproxy-program.ts';
import { HaproxySession, notResponding, responseTimeoutMs } from './haproxy-session.ts';
import { defaultCertificateFile, type HaproxySettings } from './haproxy-settings.ts';
import { socketPrefix } from './haproxy-sockets.ts';
import { type AssignedSpares, withBackendNames } from './haproxy-spares.ts';
import { root } from './haproxy-streams.ts';
import { announceSuccessor } from './haproxy-successor.ts';
import { boundOldWorkers } from './old-workers.ts';

const program = 'haproxy';
const configFile = 'haproxy.cfg';
/** The shortest time from the start of one reload to the next. Changes that come earlier wait. */
const reloadPauseMs = 1_000;
/** The pause after a failed attempt to replace an outdated haproxy. */
const replacePauseMs = 60_000;
const startTimeoutMs = 10_000;
/** Extra startup time per certificate. Loading one takes 1 ms of CPU, which may be scarce on a busy node. */
const certificateTimeoutMs = 50;
const pollIntervalMs = 20;
/** How often pods are updated while a configuration is checked or loaded. */
const followIntervalMs = 50;
/** Loading a configuration is as much work as checking it, but the node may be busier by then. */
const checkTimesMax = 5;
/** Each timeout doubles the next one, up to this factor. */
const timeoutFactorMax = 32;
/** Used if no package has created a haproxy user. Neither distributions nor systemd assign this uid. */
const ownUid = 65_521;

/** The settings from the node's configuration. */
export type TrafficSettings = Pick<HaproxySettings, 'balancers' | 'accessLog'>;

export interface HaproxyOptions {
  dataDir: string;
  /** The socket on which haproxy accepts commands. */
  socket: string;
  executor: Executor;
  /** Unset: no PROXY protocol and no access log. */
  traffic?: TrafficSettings;
  /** Private key and certificate (PEM) for hosts without their own. */
  defaultCertificate: () => Promise<string>;
  /** The pods of the state that is being applied, as they are now. The same object while they are unchanged. */
  currentServers?: () => HaproxyState['servers'] | undefined;
  /** Moves the master and its workers into their cgroup. */
  moveToCgroup?: (master: number) => Promise<void>;
  /** The node's memory. Default: what this process may use. */
  memoryBytes?: number | undefined;
  clock: Clock;
  logger: Logger;
}

export class RejectedConfiguration extends HostError {}

export class Haproxy {
  readonly #options: HaproxyOptions;
  readonly #process: DetachedProcess;
  readonly #crypt: DetachedProcess;
  readonly settings: HaproxySettings;
  /** The configuration of the running process; undefined when it is unknown. */
  #state: HaproxyState | undefined;
  /** Set from a reload's start until its worker responds. Either worker may get a connection then, and `#state` is that of the old one. */
  #replacedWorker: number | undefined;
  /** The last result of `currentServers` that the worker has. */
  #followed: HaproxyState['servers'] | undefined;
  /** Draining servers. */
  readonly #leaving = new Set<string>();
  #spares: AssignedSpares = new Map();
  #reloadedMs = Number.NEGATIVE_INFINITY;
  /** A reload takes seconds with thousands of certificates, so reloads are limited to half of the time. */
  #reloadTookMs = 0;
  #checkTookMs = 0;
  #timeoutFactor = 1;
  /** When to check that the process of an earlier agent runs the installed program. Infinite once it does. */
  #replaceAtMs = Number.NEGATIVE_INFINITY;
  #replacing: Promise<void> = Promise.resolve();
  /** The master that is in its cgroup. Later workers inherit that. */
  #movedPid: number | undefined;

  constructor(options: HaproxyOptions) {
    this.#options = options;
    const { socket, traffic = { balancers: [], accessLog: false } } = options;
    const scripts = fileURLToPath(new URL('.', import.meta.url));
    // No longer than the other socket's path, which has a limit.
    const metricsSocket = join(dirname(socket), 'haproxy.sock');
    const ipv6 = existsSync('/proc/net/if_inet6');
    const inner = socketPrefix(options.dataDir);
    const dir = join(options.dataDir, 'ingress');
    const user = hasUser() ? {} : { uid: ownUid };
    this.settings = { dir, socket, metricsSocket, inner, scripts, systemCaFile, ipv6, ...user, ...traffic };
    this.#process = new DetachedProcess({ file: join(options.dataDir, 'ingress.json'), executor: options.executor });
    this.#crypt = new DetachedProcess({ file: join(options.dataDir, 'ingress-passwords.json'), executor: options.executor });
  }

  /**
   * Resolves with 0, or with the delay in ms after which to call again for deferred changes. HostError 'CommandFailed' contains
   * haproxy's error.
   */
  async apply(state: HaproxyState): Promise<number> {
    if (!(await this.#process.isAlive())) {
      await this.#begin(state);
      return 0;
    }
    // The process from an earlier agent may already have this configuration.
    if (!this.#state && (await readOptional(this.#keyFile)) === keyOf(state)) this.#state = state;
    if (this.#isReplaceDue) {
      this.#replacing = this.#replaceIfOutdated(state);
      await this.#replacing;
    }

    if (await this.#changeTo(state)) {
      await this.#record(state, keyOf(state));
      return 0;
    }
    if (await this.#changeTowards(state)) return 0;
    await this.#changePods(state.servers);
    const pauseMs = Math.max(reloadPauseMs, 2 * this.#reloadTookMs);
    const waitMs = this.#reloadedMs + pauseMs - this.#options.clock.monotonicMs();
    if (waitMs > 0) return waitMs;
    await this.#reload(state);
    return 0;
  }

  /** haproxy's error for this state; undefined if it is valid. The running process is not affected. */
  async configErrorOf(state: HaproxyState): Promise<string | undefined> {
    await this.#write(state, keyOf(state));

    const { clock, executor } = this.#options;
    const startMs = clock.monotonicMs();
    const checking = configErrorOf(join(this.settings.dir, configFile), executor);
    let isChecked = false;
    const checked = Promise.allSettled([checking]).then(() => {
      isChecked = true;
    });
    while (!isChecked) {
      await this.#followPods();
      await waitAtMost(clock, followIntervalMs, checked);
    }
    this.#checkTookMs = clock.monotonicMs() - startMs;
    return checking;
  }

  /** False if `apply` must start or replace haproxy. Also removes servers whose connections have ended. */
  async check(): Promise<boolean> {
    if (this.#isReplaceDue || !(await this.#process.isAlive())) return false;
    for (const server of this.#leaving) {
      if ((await this.#request(`del server ${server}`)).startsWith('Server deleted')) this.#leaving.delete(server);
    }
    await boundLog(this.#accessLog);
    if (this.#state) await (this.#state.needsCrypt ? this.#keepCrypt() : this.#crypt.end());
    return true;
  }

  /** The master process id; undefined if none runs. */
  async pid(): Promise<number | undefined> {
    // Until then, either of two processes may hold the ports.
    await this.#replacing;
    return this.#process.pid();
  }

  /** The metrics in Prometheus' format; empty while haproxy does not run. */
  async metrics(): Promise<string> {
    if (!(await this.#process.isAlive())) return '';
    const request = get({ socketPath: this.settings.metricsSocket, path: '/metrics', timeout: responseTimeoutMs });
    request.on('timeout', () => request.destroy(notResponding()));
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    return withBackendNames(await readAll(response), this.#spares);
  }

  async report(): Promise<ProxyReport> {
    const info = await this.#request('show info');
    // Type 2 selects the backends.
    const stat = await this.#request('show stat -1 2 -1');
    const events = await this.#request('show events failures');
    return { info, stat, events, spares: this.#spares, servers: this.#state?.servers ?? new Map() };
  }

  /** Soft stop: haproxy releases its ports now, and exits once its connections have ended. */
  async end(): Promise<void> {
    const { clock } = this.#options;
    const untilMs = clock.monotonicMs() + responseTimeoutMs;
    // haproxy misses signals while it reloads, and would keep the ports forever.
    while ((await this.#process.isAlive()) && (await this.#info()) !== '') {
      if (clock.monotonicMs() > untilMs)
        throw new HostError('CommandFailed', 'timed out waiting for haproxy to release its ports', { program });
      await this.#process.signal('SIGUSR1');
      await delay(clock, pollIntervalMs);
    }
    await this.#process.end('SIGUSR1');
    await this.#crypt.end();
    this.#state = undefined;
    this.#leaving.clear();
  }

  /** Like `end`, but waits for the connections, and closes those that are left after `timeoutMs`. */
  async drain(timeoutMs: number): Promise<void> {
    const pid = await this.#process.pid();
    const start = pid && (await processStart(pid));
    if (!pid || !start) return;

    const waiting = { clock: this.#options.clock, intervalMs: pollIntervalMs };
    const hasExited = async () => !(await isAlive({ pid, start }));
    await this.end();
    await poll({ ...waiting, timeoutMs }, hasExited);
    await signalProcess({ pid, start }, 'SIGTERM');
    await poll({ ...waiting, timeoutMs: responseTimeoutMs }, hasExited);
  }

  /** False after a timeout too. */
  responds(): Promise<boolean> {
    return this.#info().then(Boolean, () => false);
  }

  /** Applies the state by socket commands. False if that is impossible. */
  async #changeTo(state: HaproxyState): Promise<boolean> {
    const before = this.#replacedWorker === undefined ? this.#state : undefined;
    const changes = before && changesBetween(before, state, this.#leaving, this.settings);
    if (!changes) return false;

    const rejected = await this.#run(changes.commands, (text) => this.#request(text));
    for (const server of changes.leaving) this.#leaving.add(server);
    // The commands for servers come first. If they have worked, pods can still be changed. The empty text forces a reload.
    if (rejected) this.#state = /^\w+ server /.test(rejected.text) ? undefined : { ...state, text: '' };
    else this.#state = state;
    return !rejected;
  }

  /** Stops at the first command that haproxy rejects, and returns it. */
  async #run(commands: readonly Command[], request: (text: string) => Promise<string>): Promise<Command | undefined> {
    // If the agent ends now, the next one must not take the process for unchanged.
    if (commands.length > 0) await rm(this.#keyFile, { force: true });
    this.#followed = undefined;

    for (const command of commands) {
      const output = (await request(command.text)).trim();
      if (command.done.test(output)) continue;
      this.#options.logger.warn(
        { code: 'HaproxyRejectedUpdate', command: command.text.split('\n')[0], output },
        'haproxy rejected a runtime API command; reloading its configuration',
      );
      return command;
    }
    return undefined;
  }

  /** Applies the changes that need no reload, and returns whether those were all. */
  async #changeTowards(wanted: HaproxyState): Promise<boolean> {
    if (!this.#state) return false;
    const { state, spares, isComplete } = reachableState(this.#state, wanted, this.#spares);
    this.#spares = spares;
    return (await this.#changeTo(state)) && isComplete;
  }

  /** One namespace's objects can make a check or a reload slow. The pods of the others must not wait for it. */
  async #followPods(): Promise<void> {
    const servers = this.#options.currentServers?.();
    if (!servers || servers === this.#followed) return;
    await this.#changePods(servers);
    this.#followed = servers;
  }

  /** Does not throw: the reload that follows, or is under way, gives the new worker all pods. */
  async #changePods(servers: HaproxyState['servers']): Promise<void> {
    const before = this.#state;
    if (!before) return;
    const state = withServers(before, servers, this.#spares);
    const { commands, leaving } = serverChanges(before.servers, state, this.#leaving);
    if (commands.length === 0) return;

    this.#state = undefined;
    try {
      using session = new HaproxySession(this.#options.socket);
      const worker = workerIn(await session.request('show info'));
      if (worker !== (this.#replacedWorker ?? worker) || (await this.#run(commands, (text) => session.request(text)))) return;
    } catch (error) {
      this.#options.logger.warn({ code: 'HaproxyPodsNotChanged', error }, 'failed to update the pods of haproxy; reloading it');
      return;
    }
    for (const server of leaving) this.#leaving.add(server);
    this.#state = state;
  }

  async #keepCrypt(): Promise<void> {
    await this.#crypt.keep('sh', cryptArguments(this.settings), versionOf(cryptProgram));
  }

  /** Notes that the process has exactly this configuration. It may be new, or that of an earlier agent. */
  async #record(state: HaproxyState, key: string): Promise<void> {
    this.#state = state;
    this.#spares = new Map();
    await writeReplacing(this.#keyFile, key);

    const pid = await this.#process.pid();
    if (pid !== undefined && pid !== this.#movedPid) await this.#options.moveToCgroup?.(pid);
    this.#movedPid = pid;
  }

  async #begin(state: HaproxyState): Promise<void> {
    this.#state = undefined;
    // Debian's package creates this directory.
    await mkdir(root, { recursive: true });
    await this.#check(state);

    await this.#process.keep('sh', this.#shellArguments(), '');
    this.#replaceAtMs = Number.POSITIVE_INFINITY;
    await this.#started(state);
    this.#options.logger.info({}, 'haproxy is serving Ingresses');
  }

  #shellArguments(...options: string[]): string[] {
    // The limit of open files also limits connections. The last argument is the process's name.
    const script = `ulimit -n $(ulimit -Hn); echo ready >&3; log=$1; shift; exec ${program} "$@" >>"$log" 2>>"$0" 3>&-`;
    return ['-c', script, this.#errorFile, this.#accessLog, '-W', ...options, '-f', join(this.settings.dir, configFile), '-L'];
  }

  get #isReplaceDue(): boolean {
    return this.#options.clock.monotonicMs() >= this.#replaceAtMs;
  }

  /** Does not throw: an old haproxy that cannot be replaced must still get changes. */
  async #replaceIfOutdated(state: HaproxyState): Promise<void> {
    const { clock, logger } = this.#options;
    try {
      const installed = await findHaproxy(this.#options.executor);
      const pid = await this.#process.pid();
      if (pid !== undefined && !(await runsInstalled(pid, installed))) await this.#replace(pid, state);
      this.#replaceAtMs = Number.POSITIVE_INFINITY;
    } catch (error) {
      this.#replaceAtMs = clock.monotonicMs() + replacePauseMs;
      logger.warn({ code: 'HaproxyNotReplaced', error }, 'failed to replace the haproxy of the previous version; retrying');
    }
  }

  /**
   * A reload would start the old build's program again. So a new master takes over the listening sockets (-x), and tells the old
   * one to finish its connections (-sf), even if the agent ends meanwhile.
   */
  async #replace(oldPid: number, state: HaproxyState): Promise<void> {
    const { clock, logger, socket } = this.#options;
    await this.#check(state);
    await this.#beginReplacing();

    const args = this.#shellArguments('-x', socket, '-sf', String(oldPid));
    await this.#process.takeOver('sh', args, (pid) => this.#started(state, pid), 'SIGUSR1');
    this.#reloadedMs = clock.monotonicMs();
    logger.info({ code: 'HaproxyReplaced', oldPid }, 'replaced the haproxy of the previous version');
  }

  async #reload(state: HaproxyState): Promise<void> {
    const { clock, logger } = this.#options;
    this.#reloadedMs = clock.monotonicMs();
    // If the configuration is rejected, the process keeps running and must still get new pods.
    await this.#check(state);
    await this.#beginReplacing();
    await this.#process.signal('SIGUSR2');
    await this.#started(state);
    this.#reloadTookMs = clock.monotonicMs() - this.#reloadedMs;
    logger.debug({ tookMs: Math.round(this.#reloadTookMs) }, 'haproxy reloaded its configuration');
    await this.#boundOldWorkers();
  }

  async #boundOldWorkers(): Promise<void> {
    const { memoryBytes = usableMemoryHere(), logger } = this.#options;
    const [master, current] = [await this.#process.pid(), workerIn(await this.#info())];
    if (master === undefined || parentOf(current) !== master) return;

    const pids = (await boundOldWorkers(master, current, memoryBytes)).map(({ pid }) => pid);
    if (pids.length > 0)
      logger.warn({ code: 'HaproxyOldWorkersEnded', pids }, 'closed connections from before earlier reloads, to free memory');
  }

  async #beginReplacing(): Promise<void> {
    // After a timeout, the worker that `#state` describes may be gone.
    this.#replacedWorker ??= workerIn(await this.#info());
    await this.#requestIfListening(announceSuccessor);
  }

  /** Resolves when the process with this configuration responds. The worker of a new `master` may share it with the old one. */
  async #started(state: HaproxyState, master?: number): Promise<void> {
    const { clock } = this.#options;
    const key = keyOf(state);
    const timeoutMs = startTimeoutMs + state.certificates.size * certificateTimeoutMs + checkTimesMax * this.#checkTookMs;
    const untilMs = clock.monotonicMs() + this.#timeoutFactor * timeoutMs;
    const isExpected = (pid: number | undefined) => master === undefined || pid === master;
    const isStarted = (info: string) =>
      info.includes(key) && workerIn(info) !== this.#replacedWorker && isExpected(parentOf(workerIn(info)));

    while (!isStarted(await this.#info())) {
      const pid = await this.#process.pid();
      if (clock.monotonicMs() > untilMs || pid === undefined || !isExpected(pid)) {
        const why = alertsIn(await readFile(this.#errorFile, 'utf8'));
        // Without an alert it may only be slow, and another attempt with the same timeout would fail too.
        if (!why) this.#timeoutFactor = Math.min(2 * this.#timeoutFactor, timeoutFactorMax);
        throw new HostError('CommandFailed', `failed to start haproxy: ${why || 'it is not responding'}`, { program });
      }
      await this.#followPods();
      await delay(clock, pollIntervalMs);
    }

    this.#replacedWorker = undefined;
    this.#followed = undefined;
    this.#timeoutFactor = 1;
    this.#leaving.clear();
    await this.#record(state, key);
    // The new worker has the pods from before the check.
    await this.#followPods();
  }

  /** Writes and validates the configuration: after reloading an invalid one, haproxy accepts no further reload. */
  async #check(state: HaproxyState): Promise<void> {
    await findHaproxy(this.#options.executor);
    const why = await this.configErrorOf(state);
    if (why !== undefined)
      throw new RejectedConfiguration('CommandFailed', `haproxy rejected its configuration: ${why}`, { program });
    if (state.needsCrypt) await this.#keepCrypt();
  }

  /** Writes the complete configuration. */
  async #write(state: HaproxyState, key: string): Promise<void> {
    const { executor, defaultCertificate } = this.#options;
    await mkdir(this.settings.dir, { recursive: true, mode: 0o700 });
    if (!(await mountsBelow(this.settings.dir)).includes(this.settings.dir)) {
      const options = ['mode=0700', 'nosuid', 'nodev', 'noexec'];
      await mountUnswappable(executor, this.settings.dir, options);
    }
    const files = new Map([
      ...state.certificates,
      ...[...state.maps].map(([file, map]) => [file, mapText(map)] as const),
      ...state.files,
      [defaultCertificateFile, await defaultCertificate()],
      [configFile, wholeText(state, key)],
    ]);
    for (const [file, text] of files) await writeFile(join(this.settings.dir, file), text, { mode: 0o600 });
    for (const file of await readdir(this.settings.dir)) if (!files.has(file)) await rm(join(this.settings.dir, file));
    await writeFile(this.#errorFile, '', { mode: 0o600 });
  }

  /** The file with the key of the process's configuration. */
  get #keyFile(): string {
    return join(this.settings.dir, 'key');
  }

  get #errorFile(): string {
    return join(this.#options.dataDir, 'ingress-errors.txt');
  }

  get #accessLog(): string {
    return join(this.#options.dataDir, 'ingress-access.log');
  }

  /** haproxy's runtime info; empty if it is not listening. */
  #info(): Promise<string> {
    return this.#requestIfListening('show info');
  }

  async #requestIfListening(command: string): Promise<string> {
    return (await this.#request(command).catch(ignoring('ENOENT', 'ECONNREFUSED', 'ECONNRESET', 'EPIPE'))) ?? '';
  }

  async #request(command: string): Promise<string> {
    const socket = connect(this.#options.socket);
    socket.setTimeout(responseTimeoutMs, () => socket.destroy(notResponding()));
    socket.write(`${command}\n`);
    return readAll(socket);
  }
}

/** The process id in the response to `show info`; 0 if there was none. */
const workerIn = (info: string) => Number(/^Pid: (\d+)/m.exec(info)?.[1] ?? 0);

/** A hash of the complete configuration. */
function keyOf({ text, backends, files, certificates, maps, servers }: HaproxyState): string {
  const mapEntries = [...maps].map(([file, map]) => [file, [...map]]);
  const parts = [text, [...backends], [...files], [...certificates], mapEntries, [...servers]];
  return createHash('sha256').update(JSON.stringify(parts)).digest('hex');
}

function systemCaFile(): string {
  trustSystemCas();
  return getCACertificates().join('\n');
}

const hasUser = () =>
  ['/etc/passwd', '/etc/group'].every((file) => existsSync(file) && /^haproxy:/m.test(readFileSync(file, 'utf8')));
