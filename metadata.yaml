# The version must equal that of the Python package.
name: configdb-sync
title: ConfigDB synchronization
version: '0.1.6'
description: >-
  Uploads the settings of the environment's nodes to ConfigDB before they are deployed, and writes the overrides
  back to the nodes.
fuel_version: ['9.0', '10.0', '11.0']
licenses: [Apache License Version 2.0]
authors: [The configdb-sync project]
homepage: https://wiki.openstack.org/wiki/Fuel
groups: []
is_hotpluggable: true
package_version: '4.0.0'
releases:
  - os: ubuntu
    version: mitaka-9.0
    mode: [ha]
    deployment_scripts_path: deployment_scripts/
    repository_path: repositories/ubuntu
  - os: ubuntu
    version: newton-10.0
    mode: [ha]
    deployment_scripts_path: deployment_scripts/
    repository_path: repositories/ubuntu
  - os: ubuntu
    version: ocata-11.0
    mode: [ha]
    deployment_scripts_path: deployment_scripts/
    repository_path: repositories/ubuntu
