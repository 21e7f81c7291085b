# Creates Nova's database user.
class cloud::database {
  $mysql = hiera_hash('mysql')
  $nova  = hiera_hash('nova')

  file { '/var/lib/small-cloud/users.sql':
    mode    => '0600',
    content => "CREATE USER root IDENTIFIED BY '${mysql['root_password']}', nova IDENTIFIED BY '${nova['db_password']}';\n",
  }
}
