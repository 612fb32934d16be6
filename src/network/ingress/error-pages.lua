-- Replaces error responses with the pages of a Service. haproxy-error-pages.ts generates `errorPageLists`, keyed by name.

-- Hop-by-hop, body and range headers.
local unforwarded = {}
for name in ([[connection keep-alive proxy-connection te trailer transfer-encoding upgrade content-length expect
  range if-range if-match if-none-match if-modified-since if-unmodified-since]]):gmatch('%S+') do unforwarded[name] = true end

-- haproxy returns header values indexed from 0, but accepts them only from 1.
local function forwarded(headers)
  local found = {}
  for name, values in pairs(headers) do
    if not unforwarded[name] and not name:match('^x%-asked%-') then
      found[name] = {}
      for at = values[0] and 0 or 1, #values do table.insert(found[name], values[at]) end
    end
  end
  return found
end

local function rangeOf(ranges, status)
  for _, range in ipairs(ranges) do
    if status >= range.first and status <= range.last then return range end
  end
end

-- What ingress-nginx tells its default backend. The client's other headers and its query may have credentials.
local function described(request, origin, status)
  return {
    ['x-code'] = { tostring(status) }, ['x-format'] = request.headers.accept, ['x-original-uri'] = { request.path },
    ['x-namespace'] = { origin.namespace }, ['x-ingress-name'] = { origin.ingress }, ['x-service-name'] = { origin.service },
  }
end

local function reply(txn, request, page, status)
  local rewrite = rangeOf(page.rewrites, status)
  local shown = rewrite and rewrite.to or status
  local path = page.path:gsub('{(%a+)}', { status = shown, originalStatus = status, url = request.url })
  local headers = page.origin and described(request, page.origin, status) or request.headers
  headers['x-asked-server'] = { page.server }
  local client = core.httpclient()
  local hasResponse, response = pcall(client.get, client, { url = 'http://asked' .. path, headers = headers, dst = 'unix@' .. request.socket })
  -- Without that header it is haproxy's own error: the Service is down, or its page is too large.
  if not hasResponse or not response.headers or not response.headers['x-asked-complete'] then return nil end

  local sent = forwarded(response.headers)
  -- As in nginx, the page sets the status, and a pod's challenge stays.
  if page.origin then shown, sent['www-authenticate'] = response.status, request.challenge end
  return txn:reply({ status = shown, headers = sent, body = response.body })
end

-- The reply that replaces an error, or nil. As in Traefik, the last middleware sees the response first.
function errorPageFor(txn, status, isOfAuth)
  local request = txn:get_priv()
  if not request then return nil end
  for at = #request.pages, 1, -1 do
    local page = request.pages[at]
    if rangeOf(page.statuses, status) and (page.coversAuth or not isOfAuth) then return reply(txn, request, page, status) end
  end
end

-- The request is no longer available at response time. Arguments: the list name, and the socket to the Services.
core.register_action('error-pages', { 'http-req' }, function(txn, name, socket)
  local origin = (txn.f:req_fhdr('x-forwarded-proto') or 'http') .. '://' .. (txn.f:req_fhdr('host') or '')
  local url = (origin .. txn.f:pathq()):gsub('[^%w._~-]', function(sign) return ('%%%02X'):format(sign:byte()) end)
  txn:set_priv({ pages = errorPageLists[name], socket = socket, url = url, path = txn.f:path(), headers = forwarded(txn.http:req_get_headers()) })
end, 2)

core.register_action('error-page', { 'http-req', 'http-res' }, function(txn, status)
  local code, request = tonumber(status) or txn.f:status(), txn:get_priv()
  if code == 401 and request then request.challenge = forwarded(txn.http:res_get_headers())['www-authenticate'] end
  local page = errorPageFor(txn, code)
  if page then txn:done(page) end
end, 1)
