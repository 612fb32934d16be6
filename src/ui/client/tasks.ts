/** The user's background tasks, which continue and report progress across views. */
import { signal } from '@preact/signals';

export interface Task {
  id: number;
  /** `Drain peer-1` */
  title: string;
  text: string;
  state: 'running' | 'done' | 'failed';
  /** The page runs it, so it can be cancelled. Otherwise the cluster runs it, and the page only monitors it. */
  isOurs: boolean;
  end: AbortController;
}

/** Resolves with the final message. */
export type Work = (report: (text: string) => void, signal: AbortSignal) => Promise<string>;

const silence = 'The node did not respond. The request may still have succeeded, so check before you retry.';

export const tasks = signal<readonly Task[]>([]);
let last = 0;

const change = (id: number, change: Partial<Task>) => {
  tasks.value = tasks.value.map((task) => (task.id === id ? { ...task, ...change } : task));
};

function add(task: Omit<Task, 'id' | 'end'>): Task {
  const added = { ...task, id: ++last, end: new AbortController() };
  tasks.value = [...tasks.value, added];
  return added;
}

/** Replaces finished tasks and any earlier one with this title. Never rejects: the task shows the error. */
export async function begin(title: string, work: Work, { isOurs = false } = {}): Promise<void> {
  for (const task of tasks.value) if (task.state !== 'running' || task.title === title) dismiss(task);
  const { id, end } = add({ title, text: '…', state: 'running', isOurs });
  const report = (text: string) => change(id, { text });
  try {
    change(id, { text: await work(report, end.signal), state: 'done' });
  } catch (error) {
    const isSilent = error instanceof TypeError;
    const text = isSilent ? silence : `Failed: ${(error as Error).message}`;
    if (!end.signal.aborted) change(id, { text, state: 'failed' });
  }
}

/** Ends a task that runs, and removes it from the page. */
export function dismiss({ id, end }: Task): void {
  end.abort();
  tasks.value = tasks.value.filter((task) => task.id !== id);
}

export const unfinished = (): string[] => tasks.value.filter(({ state }) => state === 'running').map(({ title }) => title);

/** Reports tasks that were interrupted by the failure of the page's node. */
export function reportUnfinished(titles: readonly string[]): void {
  const text =
    'This task was running when the node that served the dashboard became unreachable. Check its progress; you can start it again.';
  for (const title of titles) reportFailure(title, text);
}

export function reportFailure(title: string, text: string): void {
  add({ title, text, state: 'failed', isOurs: false });
}
