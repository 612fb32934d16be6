<?php
// Keeps orders in PostgreSQL, and counts requests in Redis.
$path = trim($_SERVER['DOCUMENT_URI'], '/');
if ($path === 'version') exit(getenv('VERSION'));
if ($path === 'login') exit(password_hash('costs CPU time', PASSWORD_BCRYPT));

$redis = new Redis();
$redis->connect('shop-redis', 6379, 3, null, 0, 3);
$redis->incr('requests');

$database = new PDO('pgsql:host=127.0.0.1;port=6432;dbname=postgres;connect_timeout=3', 'postgres');
if ($_SERVER['REQUEST_METHOD'] === 'PUT') $database->prepare('insert into orders values (?) on conflict do nothing')->execute([$path]);
else echo json_encode($database->query('select number from orders')->fetchAll(PDO::FETCH_COLUMN));
