/** Tells stories to Kontiki and to Kubernetes. */
import { withKontiki } from './kontiki.ts';
import type { Oracle } from './kubernetes.ts';
import { type Findings, retryDifferences } from './retries.ts';
import { aimedStories } from './stories/aimed.ts';
import { randomStory } from './stories/random.ts';
import { type Pace, Story } from './story.ts';

export interface Result {
  name: string;
  /** An unexplained difference, or a rule that Kontiki broke. */
  fault?: string;
  /** The differences of earlier attempts. */
  earlier: string[];
  steps: string[];
  /** The number of steps after which both agreed. */
  compared: number;
  hasDiverged: boolean;
  /** The exceptions that applied. */
  rows: string[];
}

let told = 0;

async function attempt(oracle: Oracle, name: string, pace: Pace): Promise<Omit<Result, 'earlier'> & Findings> {
  const id = `story${told++}x`;
  const tell = aimedStories[name] ?? randomStory(name);
  return oracle.withStage(id, (kubernetes) =>
    withKontiki(id, async (kontiki) => {
      const story = new Story(kontiki, kubernetes, pace);
      await tell(story);
      await story.end();

      const { unexplained, compared, hasDiverged, steps } = story;
      const general = (text: string) => text.replaceAll(id, 'ID');
      const [broken] = (await story.brokenRules()).map(general);
      const difference = unexplained && general(`after step ${compared + 1}: ${JSON.stringify(unexplained)}`);
      return { name, broken, difference, steps: steps.map(general), compared, hasDiverged, rows: [...story.rows] };
    }),
  );
}

async function compare(oracle: Oracle, name: string): Promise<Result> {
  const earlier: string[] = [];
  function onRetry(difference: string): void {
    earlier.push(difference);
    // The test runner shows lines with this prefix also when the suite passes.
    console.log(`retry: ${name} ${difference}`);
  }

  const { broken, difference, ...result } = await retryDifferences((pace) => attempt(oracle, name, pace), onRetry);
  return { ...result, fault: broken ?? difference, earlier };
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
