/** The JSON output of `kontiki quorum recover`: the directories and the recovery plan. Pure. */
import type { Inspected, RecoveryPlan } from '../../cluster/backup/cli.ts';

export const dirsShown = (inspected: readonly Inspected[]) =>
  inspected.map(({ folder, nodeName, peer, problem, found }) => ({
    folder,
    nodeName,
    peer,
    problem,
    ...(found && { last: found.log.last, committed: found.log.committed, applied: found.applied, revision: found.revision }),
  }));

/** The entries' content is left out: it may be long, and secret. */
export const planShown = ({ best, state, committed, uncertain, voters, present, complete }: RecoveryPlan) => ({
  log: best.folder,
  state: state.folder,
  damage: state.found.damage,
  committed,
  uncertain,
  voters,
  present,
  complete,
});
