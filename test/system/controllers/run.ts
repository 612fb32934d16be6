/** Tells stories to Kontiki and to Kubernetes. Both have races, so a difference counts only if it repeats. */
import { withKontiki } from './kontiki.ts';
import type { Oracle } from './kubernetes.ts';
import { aimedStories } from './stories/aimed.ts';
import { randomStory } from './stories/random.ts';
import { type Pace, Story } from './story.ts';

export interface Result {
  name: string;
  /** An unexplained difference, or a rule that Kontiki broke. */
  fault?: string;
  /** The faults of earlier attempts. */
  earlier: string[];
  steps: string[];
  /** The number of steps after which both agreed. */
  compared: number;
  hasDiverged: boolean;
  /** The exceptions that applied. */
  rows: string[];
}

/** Later attempts give a busy host more time. */
const paces: Pace[] = [
  { quietPolls: 6, timeoutMs: 35_000 },
  { quietPolls: 15, timeoutMs: 45_000 },
  { quietPolls: 30, timeoutMs: 60_000 },
];

let told = 0;

async function attempt(oracle: Oracle, name: string, pace: Pace): Promise<Omit<Result, 'earlier'>> {
  const id = `story${told++}x`;
  const tell = aimedStories[name] ?? randomStory(name);
  return oracle.withStage(id, (kubernetes) =>
    withKontiki(id, async (kontiki) => {
      const story = new Story(kontiki, kubernetes, pace);
      await tell(story);
      await story.end();

      const { unexplained, compared, hasDiverged, steps } = story;
      const [broken] = [...kontiki.rules.violations, ...kontiki.rules.unexplained(Date.now())];
      const differs = unexplained && `after step ${compared + 1}: ${JSON.stringify(unexplained)}`;
      const general = (text: string) => text.replaceAll(id, 'ID');
      const fault = differs ?? broken;
      return { name, fault: fault && general(fault), steps: steps.map(general), compared, hasDiverged, rows: [...story.rows] };
    }),
  );
}

async function compare(oracle: Oracle, name: string): Promise<Result> {
  const earlier: string[] = [];
  for (;;) {
    const result = await attempt(oracle, name, paces[earlier.length]!);
    if (!result.fault || earlier.length === paces.length - 1) return { ...result, earlier };
    earlier.push(result.fault);
  }
}

/** `names` are those of aimed stories, or `FAMILY:SEED`. */
export async function compareAll(
  oracle: Oracle,
  names: string[],
  parallel: number,
  onResult: (result: Result) => void,
): Promise<void> {
  const queue = names.values();
  const work = async () => {
    for (const name of queue) onResult(await compare(oracle, name));
  };
  await Promise.all(Array.from({ length: parallel }, work));
}

export function describeFault({ name, fault, steps }: Result): string {
  return [`${name} ${fault}`, ...steps.map((step, index) => `  ${index + 1}. ${step}`)].join('\n');
}
