-- Returns 502 for a pod that has closed its connection without a response. haproxy-retries.ts says when it runs.
core.register_action('no-response', { 'tcp-res' }, function(txn)
  -- The fourth field has the request's events. Unless the first is an end or error on the pod's side, haproxy responds: it is a
  -- timeout, or the client has left.
  if not txn.f:term_events():match('^[^,]*,[^,]*,[^,]*,S[2-6]') then return end
  -- A reply alone leaves the request open, and with a filter it would never end. `done` returns by an error.
  pcall(txn.done, txn)
  local headers = { ['content-type'] = { 'text/plain' }, ['cache-control'] = { 'no-cache' } }
  txn:done({ status = 502, headers = headers, body = 'The application closed the connection without a response.\n' })
end)
