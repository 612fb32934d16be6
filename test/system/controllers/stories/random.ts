/** Seeded stories by family. A name such as `job:7` always gives the same story. */
import { crc32 } from 'node:zlib';
import type { Story } from '../story.ts';
import { Dice, type Family } from './dice.ts';
import { garbage, quota, service } from './namespace.ts';
import { times } from './objects.ts';
import { feasibility, preemption, taints } from './scheduling.ts';
import { binding, provisioning } from './storage.ts';
import { autoscaler, cronjob, daemonset, deployment, job, statefulset } from './workloads.ts';

/** Those that wait longest come first. */
const families: Record<string, Family> = {
  ...{ autoscaler, job, taints, deployment, statefulset, daemonset, provisioning },
  ...{ binding, feasibility, preemption, service, quota, garbage, cronjob },
};

/** `count` names, which take turns among the families. */
export function randomNames(seed: number, count: number): string[] {
  const names = Object.keys(families);
  return times(count, (index) => `${names[index % names.length]}:${seed + Math.floor(index / names.length)}`);
}

export function randomStory(name: string): (story: Story) => Promise<void> {
  const family = families[name.split(':')[0] ?? ''];
  if (!family) throw new Error(`no story is called ${name}; use FAMILY:SEED with one of ${Object.keys(families).join(', ')}`);
  return (story) => family(story, new Dice(crc32(name)));
}
