/** The progress of the user's tasks. */
import { dismiss, type Task, tasks } from '../client/tasks.ts';

export function Tasks() {
  return (
    <section class="tasks" aria-label="Tasks" aria-live="polite">
      {tasks.value.map((task) => (
        <p key={task.id} class={task.state === 'failed' ? 'bad' : undefined}>
          <strong>{task.title}</strong> <span>{task.text}</span>
          <Ending task={task} />
        </p>
      ))}
    </section>
  );
}

function Ending({ task }: { task: Task }) {
  const name = task.isOurs && task.state === 'running' ? 'Stop' : 'Close';
  return (
    <button type="button" aria-label={`${name}: ${task.title}`} onClick={() => dismiss(task)}>
      {name}
    </button>
  );
}
