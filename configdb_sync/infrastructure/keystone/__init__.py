"""Keystone authentication, service catalog lookup and registration of ConfigDB, built on keystoneauth1."""
