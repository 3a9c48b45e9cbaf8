# Builds equivalents of the tests' images, under their names, from the Debian in $DEBIAN and the programs in PATH.
e2e.test --list-images > image-names
named() { grep -E "/($1):" image-names; }

# applets LAYER adds each command of busybox that the layer lacks.
applets() {
  local applet
  for applet in $("$DEBIAN/bin/busybox" --list); do ln -s busybox "$images/$1/bin/$applet" 2> /dev/null || :; done
}

etcd_image $(named etcd)

mkdir -p "$images"/{busybox/{bin,etc,root,var/run},web/usr/local/apache2/htdocs,agnhost/uploads,nautilus,sample}
mkdir -m 1777 "$images/busybox/tmp"
cp "$DEBIAN/bin/busybox" "$images/busybox/bin"
cp "$DEBIAN"/etc/{passwd,group} "$images/busybox/etc"
cp "$(type -P bash)" "$images/busybox/bin/sh" # Debian's busybox drops variables with names such as data-1
libraries busybox bash
applets busybox
image busybox 'Cmd: ["sh"]' $(named busybox)

# The tests need only a page from Apache and nginx. A label gives each name an image of its own.
echo '<html><body><h1>It works!</h1></body></html>' > "$images/web/usr/local/apache2/htdocs/index.html"
serve='Cmd: ["sh", "-c", "trap \"exit 0\" TERM; httpd -f -h /usr/local/apache2/htdocs & wait"]'
for name in $(named 'httpd|nginx'); do image 'busybox web' "$serve, Labels: {name: \"$name\"}" "$name"; done

mkdir -p "$images/nnp"
echo 'int main(void) { printf("Effective uid: %d\n", geteuid()); }' |
  cc -x c -include stdio.h -include unistd.h -static -o "$images/nnp/nnp" -
chmod +s "$images/nnp/nnp"
image 'busybox nnp' 'Cmd: ["/nnp"]' $(named nonewprivs)

cp -a "$DEBIAN" "$images/debian"
ln -sf bash "$images/debian/bin/sh" # the tests' scripts need more than dash has
applets debian
image debian 'Cmd: ["bash"]' $(named jessie-dnsutils)

cp "$(type -P agnhost)" "$KUBERNETES"/test/images/agnhost/porter/localhost.{crt,key} "$images/agnhost"
ln -s agnhost "$images/agnhost/agnhost-2"
image 'debian agnhost' 'Entrypoint: ["/agnhost"], Cmd: ["pause"]' $(named e2e-test-images/agnhost)
cp "$KUBERNETES"/test/images/nautilus/html/* "$images/nautilus"
image 'debian agnhost nautilus' 'Entrypoint: ["/agnhost"], Cmd: ["test-webserver"]' $(named nautilus)
cp "$(type -P sample-apiserver)" "$images/sample"
image 'debian sample' 'Entrypoint: ["/sample-apiserver"]' $(named sample-apiserver)
load_images
