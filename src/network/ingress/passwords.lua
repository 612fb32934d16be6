-- Checks passwords for basic auth. haproxy's own user lists would compute every hash at each reload, and block a thread for each login.
-- haproxy-passwords.ts generates `hashes`, by `LIST:USER`, and `cryptSocket`.
local cryptTimeoutSeconds = 30
local cache, count, cacheSizeMax = {}, 0, 10000
local alphabet = './0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz'

-- Source: Apache Portable Runtime, apr_md5_encode
local function apache(convert, password, salt)
  local function md5(text) return convert:digest(text, 'md5') end
  local inner = md5(password .. salt .. password)
  local parts = { password, '$apr1$', salt, inner:rep(#password // 16 + 1):sub(1, #password) }
  local bits = #password
  while bits > 0 do
    parts[#parts + 1] = bits % 2 == 1 and '\0' or password:sub(1, 1)
    bits = bits // 2
  end
  local digest = md5(table.concat(parts))
  for round = 0, 999 do
    digest = md5((round % 2 == 1 and password or digest) .. (round % 3 > 0 and salt or '') .. (round % 7 > 0 and password or '')
      .. (round % 2 == 1 and digest or password))
  end
  local text = ''
  local function add(value, digits)
    for _ = 1, digits do
      text = text .. alphabet:sub(value % 64 + 1, value % 64 + 1)
      value = value // 64
    end
  end
  for _, at in ipairs({ { 1, 7, 13 }, { 2, 8, 14 }, { 3, 9, 15 }, { 4, 10, 16 }, { 5, 11, 6 } }) do
    add(digest:byte(at[1]) << 16 | digest:byte(at[2]) << 8 | digest:byte(at[3]), 4)
  end
  add(digest:byte(12), 2)
  return text
end

-- Nil if passwords.pl gives no verdict.
local function callCrypt(convert, list, hash, password)
  local socket = core.tcp()
  socket:settimeout(cryptTimeoutSeconds)
  local request = ('%s %s %s\n'):format(list:match('^[^_]*'), hash, convert:hex(password))
  local response = socket:connect('unix@' .. cryptSocket) and socket:send(request) and socket:receive('*l')
  socket:close()
  if response == 'yes' or response == 'no' then return response == 'yes' end
end

local function isValid(txn, list, authorization)
  local user, password = (txn.c:b64dec(authorization:match('^[Bb][Aa][Ss][Ii][Cc] +(%S+)') or '') or ''):match('^([^:]*):(.*)$')
  local hash = user and hashes[list .. ':' .. user]
  if not hash then return false end
  local salt, expected = hash:match('^%$apr1%$([^$]*)%$(.*)$')
  if salt then return apache(txn.c, password, salt) == expected end
  if hash:match('^{SHA}') then return hash == '{SHA}' .. txn.c:base64(txn.c:sha1(password)) end
  return callCrypt(txn.c, list, hash, password)
end

local function admits(txn, list)
  local authorization = txn.f:req_fhdr('authorization')
  if not authorization or #authorization > 1000 then return false end
  local key = list .. ' ' .. authorization
  if cache[key] then return true end
  local verdict = isValid(txn, list, authorization)
  if not verdict then return verdict end
  if count >= cacheSizeMax then cache, count = {}, 0 end
  cache[key], count = true, count + 1
  return true
end

-- Sets txn.is_user, unless the password could not be checked.
core.register_action('log-in', { 'http-req' }, function(txn, list)
  local verdict = admits(txn, list)
  if verdict ~= nil then txn:set_var('txn.is_user', verdict) end
end, 1)
