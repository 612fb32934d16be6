import { poll } from '../../lib/async/poll.ts';
import { type Random, randomBytes } from '../../lib/random.ts';
import type { Clock } from '../../lib/time/clock.ts';
import type { MemberRecord } from '../../records/cluster-records.ts';
import { membersIn } from '../../records/recorded-members.ts';
import type { ClusterStore, StoreReader } from '../../store/types.ts';
import type { Program } from './linux/own-program.ts';
import { runsNew } from './plan.ts';
import { type UpgradeRecord, upgradeRecord } from './record.ts';

/** A node that takes longer is a reason to refuse. A witness polls every 10 s. */
const responseMs = 50_000;
const pollMs = 250;

export interface RollbackCheckOptions {
  /** Decrypts values. */
  store: ClusterStore;
  isDead(nodeName: string): boolean;
  clock: Clock;
  random: Random;
}

/** Empty if nothing speaks against it. A dead node checks its configuration when its turn comes. */
export async function rollbackProblems(
  record: UpgradeRecord,
  options: RollbackCheckOptions,
  signal: AbortSignal,
): Promise<string[]> {
  const { store, isDead, clock, random } = options;
  const check = randomBytes(random, 8).toString('hex');
  const upgraded = () =>
    membersIn(store).filter(
      ({ id, nodeName, program }) => record.changed.includes(id) && runsNew(record, program) && !isDead(nodeName),
    );
  const responseOf = ({ program }: MemberRecord) => (program?.rollback?.check === check ? program.rollback : undefined);

  await upgradeRecord.update(store, (present) => ({ ...present, rollbackCheck: check }), signal);
  await poll({ clock, intervalMs: pollMs, timeoutMs: responseMs, signal }, () => upgraded().every(responseOf));
  const members = upgraded();
  // Otherwise nodes would repeat the check at each start.
  await upgradeRecord.update(store, ({ rollbackCheck, ...rest }) => (rollbackCheck === check ? rest : undefined), signal);

  return members.flatMap((member) => {
    const { problem } = responseOf(member) ?? { problem: 'it did not respond in time' };
    return problem?.split('\n').map((line) => `node ${member.nodeName}: ${line}`) ?? [];
  });
}

/** Why the previous version refuses these cluster settings. Undefined unless this node has left it in an upgrade that still runs. */
export async function previousRefusal(store: StoreReader, program: Program, settings: object): Promise<string | undefined> {
  const record = upgradeRecord.get(store);
  if (!record || record.endedMs !== undefined || program.file === undefined) return undefined;

  const isUpgraded = program.build === record.files[program.facts.architecture]?.build;
  return isUpgraded ? program.settingsRefusal('.old', settings) : undefined;
}
