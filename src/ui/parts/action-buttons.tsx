/** Action buttons. Irreversible actions ask for confirmation and list their consequences. */
import { useRef, useState } from 'preact/hooks';
import { begin, tasks, type Work } from '../client/tasks.ts';

export interface Action {
  name: string;
  /** The confirmation text; further lines are shown as a list. Without it the action runs at once. */
  question?: string | (() => Promise<string>);
  run: Work;
  /** See Task. */
  isOurs?: boolean;
}

/** `of` is the name of the affected object. */
export function ActionButtons({ actions, of = '' }: { actions: readonly Action[]; of?: string }) {
  const [asked, setAsked] = useState<{ action: Action; text: string | undefined }>();
  const dialog = useRef<HTMLDialogElement>(null);
  const titleOf = ({ name }: Action) => `${name} ${of}`.trim();
  const start = (action: Action) => void begin(titleOf(action), action.run, action);
  const choose = async (action: Action) => {
    const { question } = action;
    if (question === undefined) return start(action);
    setAsked({ action, text: typeof question === 'string' ? question : undefined });
    // The dialog keeps its previous result, and Escape does not reset it.
    if (dialog.current) dialog.current.returnValue = '';
    dialog.current?.showModal();
    if (typeof question === 'string') return;
    const text = await question().catch((error: Error) => `Failed to check what else is affected: ${error.message}`);
    setAsked((now) => (now?.action === action ? { action, text } : now));
  };
  const onClose = () => {
    if (dialog.current?.returnValue === 'yes' && asked) start(asked.action);
  };
  const isRunning = (action: Action) => tasks.value.some(({ title, state }) => state === 'running' && title === titleOf(action));
  const [question, ...consequences] = (asked?.text ?? 'Checking what else is affected …').split('\n');
  return (
    <>
      {actions.map((action) => (
        <button key={action.name} type="button" disabled={isRunning(action)} onClick={() => void choose(action)}>
          {action.name}
        </button>
      ))}
      <dialog ref={dialog} onClose={onClose} aria-label={asked && titleOf(asked.action)}>
        <form method="dialog">
          <div aria-live="polite">
            <p>{question}</p>
            {consequences.length > 0 && (
              <ul>
                {consequences.map((line) => (
                  <li key={line}>{line}</li>
                ))}
              </ul>
            )}
          </div>
          <button type="submit" value="no">
            Cancel
          </button>{' '}
          <button type="submit" value="yes" disabled={asked?.text === undefined}>
            {asked?.action.name}
          </button>
        </form>
      </dialog>
    </>
  );
}
