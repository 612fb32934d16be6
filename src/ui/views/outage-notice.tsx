/** Says why the data is stale, and how old it is. */
import { confirmedMs, connection, lastingInterruption } from '../client/connection.ts';
import { Ago } from '../parts/times.tsx';

const titles = {
  noQuorum: 'The cluster has no quorum.',
  noNode: 'The node is not responding.',
  noUpdates: 'Updates are failing.',
};
const advice = {
  noQuorum: 'This node cannot reach a majority of the control-plane nodes, so nothing can be changed. Start those that are down.',
  noNode: 'It is down, or your network is. The dashboard keeps trying.',
  noUpdates: 'The node is up, but does not send the changes of this view. The dashboard keeps trying.',
};

export function OutageNotice() {
  const state = connection.value;
  if (state === 'live') return null;

  const interruption = state === 'noUpdates' ? lastingInterruption.value : undefined;
  const currentMs = interruption?.sinceMs ?? confirmedMs.value;

  return (
    <section class="card unhealthy outage" aria-label="Connection">
      <p role="alert">
        <strong>{titles[state]}</strong> {advice[state]}
      </p>
      {interruption && <p>The last attempt failed: {interruption.reason}</p>}
      {currentMs === undefined ? (
        <p>Current data cannot be loaded.</p>
      ) : (
        <p>
          What you see is stale: it was last confirmed <Ago at={currentMs} />.
        </p>
      )}
    </section>
  );
}
