title: Netsy replace
description: Create, overwrite and delete objects. Cloud Storage requires the delete permission to overwrite an object.
stage: GA
includedPermissions:
- storage.objects.create
- storage.objects.delete
