/**
 * The calls with which administrators change the cluster, or take something of it away. Machines that hold the state answer them to whoever is root
 * there, and the API to people whose role allows them to post to `/kontiki/control` (cluster-admin).
 */
export const administratorCalls: readonly string[] = [
  ...['POST /members/add', 'POST /members/auto', 'POST /members/demote', 'POST /members/promote', 'POST /members/remove'],
  ...[
    'GET /tokens',
    'POST /tokens',
    'POST /tokens/revoke',
    'POST /service-account-keys',
    'POST /sealing-keys',
    'GET /rotation',
    'POST /rotation',
  ],
  ...['GET /access', 'POST /access/add', 'POST /access/renew', 'POST /access/revoke', 'POST /kubeconfig', 'POST /snapshot'],
  ...['POST /upgrade', 'POST /upgrade/part', 'POST /upgrade/change'],
  ...['GET /manifests/prune', 'POST /manifests/prune'],
];

/** The calls that only tell how the cluster is. Root may ask them on workers, too; the API answers them to the same people as the others. */
export const readingCalls: readonly string[] = ['GET /members', 'GET /alerts', 'GET /upgrade'];
