# Turns text into HTML: the first line is the heading, and every other one a paragraph.
echo '<!doctype html>'
echo '<meta charset="utf-8"><title>site</title>'
sed -e 's/&/\&amp;/g; s/</\&lt;/g' -e '1s|.*|<h1>&</h1>|' -e '2,$s|.*|<p>&</p>|'
echo '<a href="data/starts.txt">Starts</a>'
