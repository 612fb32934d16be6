-- Forward auth. haproxy-sign-in.ts generates `signIns`, keyed by name. Arguments of the action: the name, and the socket of the
-- subrequest frontend. Sets txn.admitted, without which the request is denied.

local function setOf(names)
  local found = {}
  for name in names:gmatch('%S+') do found[name] = true end
  return found
end

-- Hop-by-hop and body headers.
local framing = setOf(
  'connection keep-alive proxy-connection te trailer transfer-encoding upgrade content-length content-encoding expect host x-asked-complete'
)
-- Range and conditional request headers.
local conditions = setOf('range if-range if-match if-none-match if-modified-since if-unmodified-since')
-- Set by the frontend.
local known = setOf('x-forwarded-for x-forwarded-host x-forwarded-port x-forwarded-proto x-real-ip')

-- Programs that get headers as variables do not distinguish these characters.
local function normalized(name) return (name:lower():gsub('[^%w]', '-')) end

local function each(values)
  local at = values[0] and -1 or 0
  return function()
    at = at + 1
    return values[at]
  end
end

local function authRequestHeaders(txn, signIn)
  local found = {}
  for name, values in pairs(txn.http:req_get_headers()) do
    local same = normalized(name)
    local isOurs = same:match('^x%-forwarded%-') or same:match('^x%-original%-') or same:match('^x%-asked%-')
      or same == 'x-real-ip'
    local isShown = not isOurs and not framing[same] and not conditions[same] and (not signIn.shown or signIn.shown[same])
    if known[name] or isShown then
      found[name] = {}
      for value in each(values) do table.insert(found[name], value) end
    end
  end
  local function setHeader(name, value) if value then found[name] = { value } end end
  local uri, method = txn.f:pathq(), txn.f:method()
  local host = txn.f:req_fhdr('host') or ''
  setHeader('host', host)
  setHeader('x-forwarded-method', method)
  setHeader('x-forwarded-uri', uri)
  setHeader('x-original-method', method)
  setHeader('x-original-url', (txn.f:req_fhdr('x-forwarded-proto') or 'http') .. '://' .. host .. uri)
  setHeader('x-auth-request-redirect', txn:get_var('txn.returns_to'))
  setHeader('x-sent-from', 'kontiki')
  setHeader('x-asked-method', txn:get_var('txn.asked_method'))
  setHeader('x-asked-server', signIn.server)
  return found
end

-- Passes the auth server's identity headers to the pod, and never the client's own.
local function copyIdentityHeaders(txn, signIn, headers)
  local function isIdentityHeader(name)
    return signIn.told[normalized(name)] or signIn.pattern and (signIn.pattern:match(name) or signIn.pattern:match(normalized(name)))
  end
  for name in pairs(txn.http:req_get_headers()) do
    if not framing[normalized(name)] and isIdentityHeader(name) then txn.http:req_del_header(name) end
  end
  for name, values in pairs(headers) do
    if not framing[normalized(name)] and isIdentityHeader(name) then
      for value in each(values) do txn.http:req_add_header(name, value) end
    end
  end
end

local function cookiesIn(signIn, headers)
  local found = {}
  for cookie in each(headers['set-cookie'] or {}) do
    if signIn.cookies == true or signIn.cookies and signIn.cookies[cookie:match('^%s*([^=;%s]*)')] then table.insert(found, cookie) end
  end
  return found
end

local function refusal(txn, signIn, response)
  local page = response.status == 401 and txn:get_var('txn.sign_in_page')
  if page then return { status = 302, headers = { location = { page }, ['set-cookie'] = cookiesIn(signIn, response.headers) } } end
  local headers = {}
  if not signIn.speaks then
    if response.status ~= 401 and response.status ~= 403 then return nil end
    headers['www-authenticate'] = response.headers['www-authenticate']
    return { status = response.status, headers = headers }
  end
  for name, values in pairs(response.headers) do
    if not framing[name] or name == 'content-encoding' then headers[name] = values end
  end
  local location = headers.location and each(headers.location)()
  if location and signIn.base and location:match('^/[^/]') then headers.location = { signIn.base .. location } end
  return { status = response.status, reason = response.reason, headers = headers, body = response.body }
end

core.register_action('sign-in', { 'http-req' }, function(txn, name, socket)
  local signIn = signIns[name]
  -- An auth server that is itself behind forward auth would cause an endless loop. Any client can send this header, so the
  -- status is not the 503 that counts as a failure of the auth server.
  if txn.f:req_fhdr('x-sent-from') == 'kontiki' then return txn:done(txn:reply({ status = 508 })) end
  if signIn.toldPattern and not signIn.pattern then
    local isValid, pattern = Regex.new(signIn.toldPattern, false)
    if not isValid then return end
    signIn.pattern = pattern
  end
  local client = core.httpclient()
  local url = 'http://asked' .. txn:get_var('txn.auth_path')
  local hasResponse, response = pcall(client.get, client, { url = url, headers = authRequestHeaders(txn, signIn), dst = 'unix@' .. socket })
  local function errorPage(status) return errorPageFor and errorPageFor(txn, status, true) end
  if not hasResponse or response.status < 200 or response.status >= 500 then
    local page = errorPage(503)
    if page then txn:done(page) end
    return
  end
  if response.status < 300 then
    copyIdentityHeaders(txn, signIn, response.headers)
    local cookies = cookiesIn(signIn, response.headers)
    if #cookies > 0 then txn:set_var('txn.cookies', table.concat(cookies, '\n')) end
    txn:set_var('txn.admitted', true)
    return
  end
  local reply = refusal(txn, signIn, response)
  if reply then txn:done(errorPage(reply.status) or txn:reply(reply)) end
end, 2)

core.register_action('sign-in-cookies', { 'http-res' }, function(txn)
  for cookie in txn:get_var('txn.cookies'):gmatch('[^\n]+') do txn.http:res_add_header('set-cookie', cookie) end
end)
