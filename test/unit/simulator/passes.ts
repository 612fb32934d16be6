import '../../simulator/kernel/index.ts';
import type { Plan } from '../../simulator/plan.ts';
import { runPlan } from '../../simulator/run.ts';
import { timeline } from '../../simulator/shrink.ts';

/** Throws the run's timeline if an invariant breaks. */
export async function passes(plan: Plan): Promise<void> {
  if ((await runPlan(plan)).violation) throw new Error(await timeline(plan));
}
