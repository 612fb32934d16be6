/** The calls that start, pause and roll back an upgrade, and report its progress. src/rpc/table.ts says who may make them. */

import { NodeError } from '../../lib/node-error.ts';
import { randomBytes } from '../../lib/random.ts';
import { isOlderThanThis } from '../../lib/version.ts';
import type { UpgradeProblem, UpgradeReport } from '../../machinery/nodes/upgrade-report.ts';
import type { Architecture, MemberRecord } from '../../records/cluster-records.ts';
import { membersIn } from '../../records/recorded-members.ts';
import type { StartedUpgrade } from '../../rpc/messages/upgrade.ts';
import type { Handlers, RequestOf } from '../../rpc/table.ts';
import type { StoreReader } from '../../store/types.ts';
import { turnHolder } from '../turns.ts';
import type { Binaries, StoredBinary } from './linux/binary-store.ts';
import { refuseTooOld } from './oldest-version.ts';
import { isUpgradable, runsNew } from './plan.ts';
import { type UpgradeRecord, upgradeRecord } from './record.ts';
import { type RollbackCheckOptions, rollbackProblems } from './rollback-check.ts';

export interface UpgradeHandlerOptions extends RollbackCheckOptions {
  ownId: string;
  files: Binaries;
}

const refusal = (message: string) => new NodeError('UpgradeRefused', message);

export type UpgradeHandlers = Handlers<'GET /upgrade' | `POST /upgrade${'' | '/part' | '/file' | '/change'}`>;

export function upgradeHandlers(options: UpgradeHandlerOptions): UpgradeHandlers {
  const { ownId, store, files, random } = options;
  const newId = () => randomBytes(random, 8).toString('hex');

  async function checkRollback(signal: AbortSignal): Promise<void> {
    await store.barrier(signal);
    const record = upgradeRecord.get(store);
    if (!record || (record.to === 'old' && !stuckNode(record, membersIn(store)))) return;

    const problems = await rollbackProblems(record, options, signal);
    if (problems.length === 0) return;
    const fix = 'correct this and try again; to skip the check: kontiki upgrade rollback --force';
    throw refusal(`nothing was rolled back, because the previous version would not work:\n  ${problems.join('\n  ')}\n${fix}`);
  }

  return {
    'GET /upgrade': async () => ({ upgrade: upgradeReport(store) ?? null }),
    'POST /upgrade/part': async (part) => ({ has: await files.add(part) }),
    'POST /upgrade/file': async ({ sha256, from }, signal) => files.read(sha256, from, signal),
    'POST /upgrade': async (request, signal) => {
      await store.barrier(signal);
      const { busy, unchanged } = turnHolder(store);
      if (busy) throw refusal(busy);
      const kept: StoredBinary[] = [];
      for (const name of request.files) kept.push(await files.finish(name));
      const record: UpgradeRecord = {
        id: newId(),
        version: versionOf(kept),
        files: Object.fromEntries(kept.map(({ architecture, version: _version, ...file }) => [architecture, file])),
        holder: ownId,
        to: 'new',
        changed: [],
      };
      refuseTooOld(record.version);
      const ordered = begun(record, membersByName(store));
      if (ordered.nodes.length === 0) return ordered;

      if (request.force && isOlderThanThis(record.version)) record.force = true;

      const { ok } = await store.write({ conditions: unchanged, operations: [upgradeRecord.put(record)] }, signal);
      if (!ok) throw refusal('another upgrade or reboots have just been started');
      await files.keepOnly(kept.map(({ sha256 }) => sha256));
      return ordered;
    },
    'POST /upgrade/change': async (change, signal) => {
      if (change.undo && !change.force) await checkRollback(signal);
      for (;;) {
        await store.barrier(signal);
        const present = upgradeRecord.get(store);
        if (!present) throw refusal('no upgrade has been started yet');
        // The rollback of a finished upgrade takes turns again.
        const { busy, unchanged } = turnHolder(store);
        if (busy && change.undo && present.endedMs !== undefined) throw refusal(busy);
        // A node tries each ID only once.
        const isRetry = change.undo && stuckNode(present, membersIn(store));
        const operations = [upgradeRecord.put(changed(isRetry ? { ...present, id: newId(), to: 'new' } : present, change))];
        if ((await store.write({ conditions: unchanged, operations }, signal)).ok)
          return { upgrade: upgradeReport(store) ?? null };
      }
    },
  };
}

function versionOf(files: readonly StoredBinary[]): string {
  const [first, ...others] = files;
  if (!first) throw refusal('no release binary specified');
  const other = others.find(({ version }) => version !== first.version);
  if (other) throw refusal(`the binaries have different versions: ${first.version} and ${other.version}`);
  if (new Set(files.map(({ architecture }) => architecture)).size < files.length)
    throw refusal('two of the binaries are for the same architecture');
  return first.version;
}

/** Throws when a node would be left behind because its binary is missing. */
export function begun(record: UpgradeRecord, members: readonly MemberRecord[]): StartedUpgrade {
  const names = (which: (member: MemberRecord) => boolean) => members.filter(which).map(({ nodeName }) => nodeName);
  const isMissing = ({ program }: MemberRecord) => program?.owner === 'kontiki' && !record.files[program.architecture];
  const missing = members.find(isMissing);
  if (missing) {
    const { architecture } = missing.program as { architecture: Architecture };
    throw refusal(`a release binary for ${architecture} is also required, for ${names(isMissing).join(', ')}`);
  }
  return {
    version: record.version,
    nodes: names(({ program }) => isUpgradable(record, program) && !runsNew(record, program)),
    apt: names(({ program }) => program?.owner === 'apt'),
    others: names(({ program }) => !program || program.owner === 'other'),
  };
}

/** Throws NodeError 'UpgradeRefused' when there is nothing to change. */
export function changed(record: UpgradeRecord, { undo, force, paused }: RequestOf<'POST /upgrade/change'>): UpgradeRecord {
  const { paused: _paused, endedMs, ...rest } = record;
  if (undo) {
    if (record.to === 'old') throw refusal(`the upgrade to ${record.version} is already rolled back`);
    const { force: _earlier, ...unforced } = rest;
    return { ...unforced, to: 'old', ...(force && { force }) };
  }
  if (endedMs !== undefined) throw refusal('no upgrade is in progress');
  return paused ? { ...rest, paused: true } : rest;
}

/** A node that could not roll back. */
function stuckNode(record: UpgradeRecord, members: readonly MemberRecord[]): UpgradeProblem | undefined {
  const stuck = members.find(
    ({ program }) => program?.failed?.what === 'stuck' && program.failed.order === record.id && runsNew(record, program),
  );
  return stuck && { node: stuck.nodeName, what: 'stuck', detail: stuck.program?.failed?.detail };
}

const membersByName = (store: Pick<StoreReader, 'list'>) => membersIn(store).sort((a, b) => (a.nodeName < b.nodeName ? -1 : 1));

/** Undefined if there has been no upgrade. */
export function upgradeReport(store: Pick<StoreReader, 'get' | 'list'>): UpgradeReport | undefined {
  const record = upgradeRecord.get(store);
  if (!record) return undefined;
  const { version, to, paused, endedMs, failure, turn } = record;
  const members = membersByName(store);
  const names = (isNew: boolean) =>
    members
      .filter(({ program }) => isUpgradable(record, program) && runsNew(record, program) === isNew)
      .map(({ nodeName }) => nodeName);
  const now = members.find(({ id }) => id === turn)?.nodeName;
  const running = names(true);
  const left = to === 'new' ? names(false) : running;
  return { version, to, isPaused: paused === true, endedMs, now, running, left, failure: stuckNode(record, members) ?? failure };
}
