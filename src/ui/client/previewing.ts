/** The state of a form that shows a preview before it writes. */
import { useState } from 'preact/hooks';

const silence = 'This node is not responding. Your text is kept: preview it again.';

/** A result holds only for the `input` that it was made for, however late it arrives. */
export function usePreview<Result>(input: string) {
  const [last, setLast] = useState<{ input: string; result?: Result | undefined; failure?: string }>();
  const [isBusy, setBusy] = useState(false);
  const run = async (work: () => Promise<Result | undefined>) => {
    setBusy(true);
    try {
      setLast({ input, result: await work() });
    } catch (error) {
      setLast({ input, failure: error instanceof TypeError ? silence : (error as Error).message });
    }
    setBusy(false);
  };
  // A failure stays while the user corrects the text.
  return { result: last?.input === input ? last.result : undefined, failure: last?.failure, isBusy, run };
}
