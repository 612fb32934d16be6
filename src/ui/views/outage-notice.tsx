/** Says why the data is stale, and how old it is. */
import { confirmedMs, connection } from '../client/connection.ts';
import { Ago } from '../parts/times.tsx';

const titles = { noQuorum: 'The cluster has no quorum.', noNode: 'The node is not responding.' };
const advice = {
  noQuorum: 'This node cannot reach a majority of the control-plane nodes, so nothing can be changed. Start those that are down.',
  noNode: 'It is down, or your network is. The dashboard keeps trying.',
};

export function OutageNotice() {
  const state = connection.value;
  if (state === 'live') return null;

  return (
    <section class="card unhealthy outage" aria-label="Connection">
      <p role="alert">
        <strong>{titles[state]}</strong> {advice[state]}
      </p>
      {confirmedMs.value === undefined ? (
        <p>Current data cannot be loaded.</p>
      ) : (
        <p>
          What you see is stale: it was last confirmed <Ago at={confirmedMs.value} />.
        </p>
      )}
    </section>
  );
}
